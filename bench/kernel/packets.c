/*
 * The packets of `npm run bench:kernel` on the kernel's side: one process has the client's socket in one network namespace
 * and the task's in another, sends, receives, and prints what that cost as a line of JSON.
 *
 *   packets udp  CLIENT_NS TASK_NS DEVICE PORT PORT FRAME_BYTES WARM MILLISECONDS < frames
 *   packets tcp  CLIENT_NS TASK_NS DEVICE ADDRESS PORT CONNECTIONS WARM MILLISECONDS
 *   packets bulk  CLIENT_NS TASK_NS DEVICE ADDRESS PORT WRITE_BYTES MILLISECONDS
 *   packets short CLIENT_NS TASK_NS DEVICE ADDRESS PORT MESSAGE_BYTES MILLISECONDS
 *
 * `tapped` is `udp` without PACKET_QDISC_BYPASS, which would hide the frames from a tcpdump on DEVICE.
 * `bulk` reports bytes and `short` reports connections. WARM packets do not count.
 * Then all frames are sent, and again until the time is over.
 *
 * Time is that of this process, system calls included (getrusage(2)). The kernel carries a packet over veth in softirqs,
 * which run inside the system call that sent it; what is left over falls to ksoftirqd of the same processor, whose time is
 * added. Kernels with CONFIG_IRQ_TIME_ACCOUNTING keep softirqs apart: then their column of /proc/stat is added.
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <signal.h>
#include <time.h>
#include <unistd.h>

#define BATCH 64
#define PORTS 2
/* Packets between two readings of the clock. */
#define LOOK 1280
#define PATIENCE_MS 500

static void fail(const char *what) {
  fprintf(stderr, "%s: %s\n", what, strerror(errno));
  exit(1);
}

static void enter(const char *ns) {
  int fd = open(ns, O_RDONLY | O_CLOEXEC);
  if (fd < 0 || setns(fd, CLONE_NEWNET) < 0) fail(ns);
  close(fd);
}

static long long ns_of(clockid_t clock) {
  struct timespec t;
  clock_gettime(clock, &t);
  return t.tv_sec * 1000000000LL + t.tv_nsec;
}

/* The CPU that everything runs on, its ksoftirqd, and whether process time excludes softirqs. */
static int cpu, ksoftirqd, softirqs_apart;

static void settle_on_a_processor(void) {
  cpu = sched_getcpu();
  cpu_set_t one;
  CPU_ZERO(&one);
  CPU_SET(cpu, &one);
  if (sched_setaffinity(0, sizeof one, &one) < 0) fail("sched_setaffinity");
  char wanted[32], path[64], name[32];
  snprintf(wanted, sizeof wanted, "ksoftirqd/%d\n", cpu);
  for (int pid = 2; pid < 4096 && ksoftirqd == 0; pid++) {
    snprintf(path, sizeof path, "/proc/%d/comm", pid);
    FILE *comm = fopen(path, "r");
    if (comm == NULL) continue;
    if (fgets(name, sizeof name, comm) != NULL && strcmp(name, wanted) == 0) ksoftirqd = pid;
    fclose(comm);
  }
}

static long long ksoftirqd_ns(void) {
  char path[64];
  long long ran = 0;
  snprintf(path, sizeof path, "/proc/%d/schedstat", ksoftirqd);
  FILE *stat = ksoftirqd == 0 ? NULL : fopen(path, "r");
  if (stat == NULL) return 0;
  if (fscanf(stat, "%lld", &ran) != 1) ran = 0;
  fclose(stat);
  return ran;
}

/*
 * Datagrams to itself over lo: half of their way is a softirq. When no batch has its time whole in the process's, softirqs
 * are kept apart.
 */
static void look_for_softirqs(void) {
  struct sockaddr_in self = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  socklen_t length = sizeof self;
  int fd = socket(AF_INET, SOCK_DGRAM, 0);
  if (fd < 0 || bind(fd, (void *)&self, length) < 0 || getsockname(fd, (void *)&self, &length) < 0) fail("lo");
  double most = 0;
  for (int batch = 0; batch < 100; batch++) {
    long long wall = ns_of(CLOCK_MONOTONIC), used = ns_of(CLOCK_THREAD_CPUTIME_ID);
    for (int i = 0; i < BATCH; i++)
      if (sendto(fd, "", 1, 0, (void *)&self, length) < 0) fail("lo");
    double share = (double)(ns_of(CLOCK_THREAD_CPUTIME_ID) - used) / (ns_of(CLOCK_MONOTONIC) - wall);
    if (share > most) most = share;
  }
  close(fd);
  softirqs_apart = most < 0.8;
}

/* The CPU's softirq time, which may include other work; 0 if the process's own time already includes it. */
static long long apart_ns(void) {
  if (!softirqs_apart) return 0;
  char line[256], wanted[16];
  long long softirq = 0;
  int length = snprintf(wanted, sizeof wanted, "cpu%d ", cpu);
  FILE *stat = fopen("/proc/stat", "r");
  if (stat == NULL) fail("/proc/stat");
  while (fgets(line, sizeof line, stat) != NULL)
    if (strncmp(line, wanted, length) == 0)
      sscanf(line + length, "%*d %*d %*d %*d %*d %*d %lld", &softirq);
  fclose(stat);
  return softirq * (1000000000LL / sysconf(_SC_CLK_TCK));
}

/* The user time between the first and the last call of spent_ns, which enclose the round. */
static long long first_user_ns = -1, round_user_ns;

static long long timeval_ns(struct timeval time) { return time.tv_sec * 1000000000LL + time.tv_usec * 1000LL; }

static long long spent_ns(void) {
  struct rusage usage;
  getrusage(RUSAGE_SELF, &usage);
  long long user = timeval_ns(usage.ru_utime);
  if (first_user_ns < 0) first_user_ns = user;
  round_user_ns = user - first_user_ns;
  return user + timeval_ns(usage.ru_stime) + ksoftirqd_ns() + apart_ns();
}

static void option(int fd, int level, int name, int value, const char *what) {
  if (setsockopt(fd, level, name, &value, sizeof value) < 0) fail(what);
}

/* ---- UDP: prepared frames at the client's NIC, datagrams taken out of the task's sockets without copying them ---- */

static int sinks[PORTS], nic;
static unsigned char *frames;
static long frame_bytes, frame_count, next_frame;

static int udp_sink(int port) {
  int fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
  struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(port)};
  if (fd < 0 || bind(fd, (void *)&at, sizeof at) < 0) fail("the task's socket");
  option(fd, SOL_SOCKET, SO_RCVBUFFORCE, 8 << 20, "SO_RCVBUFFORCE");
  return fd;
}

static int nic_socket(const char *device, int bypass) {
  int fd = socket(AF_PACKET, SOCK_RAW, 0);
  struct sockaddr_ll at = {.sll_family = AF_PACKET, .sll_ifindex = if_nametoindex(device)};
  if (fd < 0 || bind(fd, (void *)&at, sizeof at) < 0) fail("the client's NIC");
  option(fd, SOL_PACKET, PACKET_QDISC_BYPASS, bypass, "PACKET_QDISC_BYPASS");
  option(fd, SOL_SOCKET, SO_SNDBUFFORCE, 8 << 20, "SO_SNDBUFFORCE");
  return fd;
}

static long take(void) {
  static struct mmsghdr messages[BATCH];
  static struct iovec nothing;
  long taken = 0;
  for (int i = 0; i < PORTS; i++) {
    int got;
    do {
      for (int k = 0; k < BATCH; k++)
        messages[k].msg_hdr = (struct msghdr){.msg_iov = &nothing, .msg_iovlen = 1};
      got = recvmmsg(sinks[i], messages, BATCH, MSG_DONTWAIT | MSG_TRUNC, NULL);
      if (got > 0) taken += got;
    } while (got == BATCH);
  }
  return taken;
}

static void send_batch(int count) {
  static struct mmsghdr messages[BATCH];
  static struct iovec parts[BATCH];
  for (int i = 0; i < count; i++) {
    parts[i] = (struct iovec){frames + next_frame * frame_bytes, frame_bytes};
    messages[i].msg_hdr = (struct msghdr){.msg_iov = &parts[i], .msg_iovlen = 1};
    if (++next_frame == frame_count) next_frame = 0;
  }
  for (int sent = 0; sent < count;) {
    int now = sendmmsg(nic, messages + sent, count - sent, 0);
    if (now > 0) sent += now;
    else if (errno != ENOBUFS) fail("sendmmsg");
  }
}

/* Sends `count` frames in turn; returns how many arrived. */
static long udp_round(long count) {
  long arrived = 0;
  for (long sent = 0; sent < count;) {
    int batch = count - sent < BATCH ? count - sent : BATCH;
    send_batch(batch);
    arrived += take();
    sent += batch;
  }
  struct pollfd waiting[PORTS];
  for (int i = 0; i < PORTS; i++) waiting[i] = (struct pollfd){.fd = sinks[i], .events = POLLIN};
  while (arrived < count && poll(waiting, PORTS, PATIENCE_MS) > 0) arrived += take();
  return arrived;
}

static void read_frames(void) {
  long room = 1 << 20, length = 0, got;
  frames = malloc(room);
  while ((got = read(0, frames + length, room - length)) > 0)
    if ((length += got) == room) frames = realloc(frames, room *= 2);
  frame_count = length / frame_bytes;
  if (frame_count == 0) fail("no frames");
}

static void report(long long ns, long sent, long arrived) {
  printf("{\"ns\":%lld,\"userNs\":%lld,\"sent\":%ld,\"arrived\":%ld}\n", ns, round_user_ns, sent, arrived);
}

static void udp(char **argv) {
  enter(argv[3]);
  for (int i = 0; i < PORTS; i++) sinks[i] = udp_sink(atoi(argv[5 + i]));
  enter(argv[2]);
  nic = nic_socket(argv[4], strcmp(argv[1], "tapped") != 0);
  frame_bytes = atol(argv[7]);
  read_frames();
  long warm = atol(argv[8]), sent = 0, arrived = udp_round(warm) - warm;
  look_for_softirqs();
  long long before = spent_ns(), ns, limit = atol(argv[9]) * 1000000LL;
  long turn = frame_count > LOOK ? frame_count : LOOK / frame_count * frame_count;
  do {
    arrived += udp_round(turn);
    sent += turn;
    ns = spent_ns() - before;
  } while (ns < limit);
  report(ns, sent, arrived);
}

/* ---- TCP: a segment on each connection in turn; packets are counted at the client's NIC, acknowledgements too ---- */

static long card_packets(const char *device) {
  char line[512], name[32];
  long received = 0, sent = 0;
  FILE *table = fopen("/proc/thread-self/net/dev", "r");
  if (table == NULL) fail("/proc/thread-self/net/dev");
  while (fgets(line, sizeof line, table) != NULL) {
    char *colon = strchr(line, ':');
    if (colon == NULL) continue;
    *colon = 0;
    if (sscanf(line, "%31s", name) != 1 || strcmp(name, device) != 0) continue;
    sscanf(colon + 1, "%*d %ld %*d %*d %*d %*d %*d %*d %*d %ld", &received, &sent);
  }
  fclose(table);
  return received + sent;
}

static int *clients, *servers, connections;

/* Returns the task's listening socket, and leaves the process in the client's namespace. */
static int tcp_listen(const char *client_ns, const char *task_ns, int port) {
  struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(port)};
  enter(task_ns);
  int listener = socket(AF_INET, SOCK_STREAM, 0);
  option(listener, SOL_SOCKET, SO_REUSEADDR, 1, "SO_REUSEADDR");
  if (bind(listener, (void *)&at, sizeof at) < 0 || listen(listener, 128) < 0) fail("the task's socket");
  enter(client_ns);
  return listener;
}

static int tcp_client(const char *address, int port) {
  struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = inet_addr(address)};
  int client = socket(AF_INET, SOCK_STREAM, 0);
  option(client, IPPROTO_TCP, TCP_SYNCNT, 2, "TCP_SYNCNT");
  if (connect(client, (void *)&at, sizeof at) < 0) fail("connect");
  return client;
}

static void tcp_connect(char **argv, int count) {
  int port = atoi(argv[6]), listener = tcp_listen(argv[2], argv[3], port);
  connections = count;
  clients = calloc(connections, sizeof *clients);
  servers = calloc(connections, sizeof *servers);
  for (int i = 0; i < connections; i++) {
    clients[i] = tcp_client(argv[5], port);
    option(clients[i], IPPROTO_TCP, TCP_NODELAY, 1, "TCP_NODELAY");
    servers[i] = accept4(listener, NULL, NULL, SOCK_NONBLOCK);
    if (servers[i] < 0) fail("accept");
  }
}

static long bytes_sent, bytes_received;

static void tcp_turns(int segment, long turns) {
  static char data[65536];
  for (long turn = 0; turn < turns; turn++) {
    for (int i = 0; i < connections; i++) {
      ssize_t sent = send(clients[i], data, segment, MSG_NOSIGNAL);
      if (sent < 0) fail("send");
      bytes_sent += sent;
    }
    for (int i = 0; i < connections; i++) {
      ssize_t got = recv(servers[i], data, sizeof data, 0);
      if (got > 0) bytes_received += got;
    }
  }
}

/* Reads the data that is still in flight. */
static void tcp_rest(void) {
  static char data[65536];
  for (int i = 0; i < connections; i++) {
    struct pollfd waiting = {.fd = servers[i], .events = POLLIN};
    while (bytes_received < bytes_sent && poll(&waiting, 1, connections == 1 ? PATIENCE_MS : 5) > 0) {
      ssize_t got = recv(servers[i], data, sizeof data, 0);
      if (got <= 0) fail("recv");
      bytes_received += got;
    }
  }
}

static void tcp(char **argv) {
  tcp_connect(argv, atoi(argv[7]));
  int segment;
  socklen_t length = sizeof segment;
  if (getsockopt(clients[0], IPPROTO_TCP, TCP_MAXSEG, &segment, &length) < 0) fail("TCP_MAXSEG");
  look_for_softirqs();
  long turns = LOOK / connections;
  tcp_turns(segment, atol(argv[8]) / connections);
  long packets = card_packets(argv[4]);
  long long before = spent_ns(), ns, limit = atol(argv[9]) * 1000000LL;
  do {
    tcp_turns(segment, turns);
    ns = spent_ns() - before;
  } while (ns < limit);
  packets = card_packets(argv[4]) - packets;
  tcp_rest();
  report(ns, packets, bytes_received == bytes_sent ? packets : 0);
}

/* ---- Bulk TCP: large writes on one connection ---- */

#define WRITES_PER_LOOK 64

static void bulk_writes(char *data, int length) {
  for (int i = 0; i < WRITES_PER_LOOK; i++) {
    ssize_t count = send(clients[0], data, length, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (count > 0) bytes_sent += count;
    else if (errno != EAGAIN) fail("send");
    while ((count = recv(servers[0], data, length, 0)) > 0) bytes_received += count;
  }
}

static void bulk(char **argv) {
  int length = atoi(argv[7]);
  char *data = calloc(length, 1);
  tcp_connect(argv, 1);
  look_for_softirqs();
  bulk_writes(data, length);
  long warm = bytes_sent;
  long long before = spent_ns(), ns, limit = atol(argv[8]) * 1000000LL;
  do {
    bulk_writes(data, length);
    ns = spent_ns() - before;
  } while (ns < limit);
  tcp_rest();
  report(ns, bytes_sent - warm, bytes_received - warm);
}

/* ---- Short connections: one request and one response each, after which the server closes ---- */

#define CONNECTIONS_PER_LOOK 64

/* Returns 1 if the message came back, followed by the end of the stream. */
static int exchange(int listener, const char *address, int port, char *data, int length) {
  int client = tcp_client(address, port);
  if (send(client, data, length, MSG_NOSIGNAL) < 0) fail("send");
  int server = accept(listener, NULL, NULL);
  if (server < 0) fail("accept");
  if (recv(server, data, length, 0) < 0 || send(server, data, length, MSG_NOSIGNAL) < 0) fail("the task's socket");
  close(server);
  int answered = recv(client, data, length, 0) == length && recv(client, data, length, 0) == 0;
  close(client);
  return answered;
}

static void short_connections(char **argv) {
  int port = atoi(argv[6]), length = atoi(argv[7]), listener = tcp_listen(argv[2], argv[3], port);
  char *data = calloc(length, 1);
  look_for_softirqs();
  long sent = 0, answered = 0;
  long long before = spent_ns(), ns, limit = atol(argv[8]) * 1000000LL;
  do {
    for (int i = 0; i < CONNECTIONS_PER_LOOK; i++, sent++) answered += exchange(listener, argv[5], port, data, length);
    ns = spent_ns() - before;
  } while (ns < limit);
  report(ns, sent, answered);
}

int main(int argc, char **argv) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  settle_on_a_processor();
  if (argc == 10 && (strcmp(argv[1], "udp") == 0 || strcmp(argv[1], "tapped") == 0)) udp(argv);
  else if (argc == 10 && strcmp(argv[1], "tcp") == 0) tcp(argv);
  else if (argc == 9 && strcmp(argv[1], "bulk") == 0) bulk(argv);
  else if (argc == 9 && strcmp(argv[1], "short") == 0) short_connections(argv);
  else return 2;
  return 0;
}
