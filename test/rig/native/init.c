// Process 1 of `lab kernel`: mounts the file systems, runs the script, saves its status and powers off.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/reboot.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define JOB "/run/lab/job"
#define OUT "/run/lab/out"
#define TOOLS "/run/lab/tools"

static void mount_at(const char *path, const char *type, unsigned long flags, const char *data) {
  mkdir(path, 0755);
  if (mount(type, path, type, flags, data) != 0 && errno != EBUSY) perror(path);
}

// Mounts the host directory whose path follows `key` on the kernel command line.
static void mount_from_host(const char *path, const char *key, unsigned long flags) {
  char line[8192] = {0};
  int fd = open("/proc/cmdline", O_RDONLY);
  read(fd, line, sizeof line - 1);
  close(fd);
  char *argument = strstr(line, key);
  if (argument) mount_at(path, "hostfs", flags, strtok(argument + strlen(key), " \n"));
}

static void mount_all(void) {
  mount_at("/proc", "proc", 0, NULL);
  mount_at("/sys", "sysfs", 0, NULL);
  mount_at("/dev", "devtmpfs", 0, NULL);
  mount_at("/dev/pts", "devpts", 0, NULL);
  mount_at("/dev/shm", "tmpfs", 0, NULL);
  mount_at("/run", "tmpfs", 0, "mode=755");
  mount_at("/tmp", "tmpfs", 0, "mode=1777");
  mkdir("/run/lab", 0755);
  mkdir("/run/netns", 0755);
  mount_from_host(JOB, " lab.job=", 0);
  mount_from_host(OUT, " lab.out=", 0);
  mount_from_host(TOOLS, " lab.tools=", MS_RDONLY);
}

static void write_file(const char *path, const char *text) {
  int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0644);
  if (write(fd, text, strlen(text)) < 0) perror(path);
  fsync(fd);
  close(fd);
}

static void set_loopback_up(void) {
  struct ifreq request = {.ifr_name = "lo", .ifr_flags = IFF_UP | IFF_RUNNING};
  int fd = socket(AF_INET, SOCK_DGRAM, 0);
  ioctl(fd, SIOCSIFFLAGS, &request);
  close(fd);
}

static void redirect(int target, const char *path, int flags) {
  int fd = open(path, flags);
  if (fd == target) return;
  dup2(fd, target);
  close(fd);
}

static void exec_script(void) {
  char *environment[] = {
      "PATH=" TOOLS "/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
      "BASH_ENV=" TOOLS "/kernel-helpers.sh",
      "OUT=" OUT,
      "HOME=/root",
      "LC_ALL=C",
      "TERM=dumb",
      NULL,
  };
  setsid();
  redirect(STDIN_FILENO, "/dev/null", O_RDONLY);
  redirect(STDOUT_FILENO, JOB "/stdout", O_WRONLY | O_APPEND);
  redirect(STDERR_FILENO, JOB "/stderr", O_WRONLY | O_APPEND);
  chdir(OUT);
  execle(JOB "/script", JOB "/script", NULL, environment);
  // A script without a #! line is for bash.
  if (errno == ENOEXEC) execle("/bin/bash", "bash", JOB "/script", NULL, environment);
  perror("cannot run the script");
  _exit(127);
}

// Lets the host see the output while the script runs.
static void sync_forever(void) {
  for (;;) {
    sleep(1);
    sync();
  }
}

int main(void) {
  // Started by mistake on the host, this program would power it off.
  if (getpid() != 1) return EXIT_FAILURE;
  mount_all();
  write_file("/proc/sys/kernel/modprobe", TOOLS "/bin/modprobe");
  write_file("/proc/sys/kernel/printk", "1");
  sethostname("kernel", strlen("kernel"));
  set_loopback_up();

  pid_t script = fork();
  if (script == 0) exec_script();
  if (fork() == 0) sync_forever();

  int status;
  while (wait(&status) != script) continue;
  char text[16];
  sprintf(text, "%d\n", WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
  write_file(JOB "/status", text);
  sync();
  return reboot(RB_POWER_OFF);
}
