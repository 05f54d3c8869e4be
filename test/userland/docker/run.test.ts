/** Tests docker run: options, well-known images and network modes (Docker 20.10). */
import { beforeEach, expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { type DockerLab, dockerLab } from "./lab.ts";

let d: DockerLab;
beforeEach(() => {
  d = dockerLab({}, { swarm: false });
});

test("options that do not affect packets are accepted and shown by inspect", () => {
  const args =
    "-m 64m --cpus 1.5 --pids-limit 100 --shm-size 1g --security-opt seccomp=unconfined --ulimit nofile=1024:2048 " +
    "--cap-add net_admin --read-only --tmpfs /run --log-driver json-file --log-opt max-size=1m --restart on-failure:3 --user 1000 --workdir /srv --init";
  expect(d.m(`docker run -d --name aa ${args} nginx`)).toMatchObject({ stderr: "", status: 0 });
  const shown =
    "{{.HostConfig.Memory}} {{.HostConfig.NanoCpus}} {{.HostConfig.CapAdd}} {{json .HostConfig.LogConfig}}";
  expect(d.text(`docker inspect -f '${shown} {{.HostConfig.RestartPolicy.Name}} {{.Config.User}}' aa`)).toBe(
    '67108864 1500000000 [CAP_NET_ADMIN] {"Config":{"max-size":"1m"},"Type":"json-file"} on-failure 1000\n',
  );
  expect(d.m("docker run -m much nginx").stderr).toContain("invalid size: 'much'");
});

test("a container's name needs two characters", () => {
  expect(dockerLab().m("docker run -d --name a nginx")).toMatchObject({
    stderr: expect.stringContaining("Invalid container name (a)"),
    status: 125,
  });
});

test("a well-known image listens on its server's ports", () => {
  d.m(
    "docker run -d --name es elasticsearch:7.17.0; docker run -d --name rr redis:6-alpine redis-server --port 7000",
  );
  const address = (name: string): string =>
    d.text(`docker inspect -f '{{range.NetworkSettings.Networks}}{{.IPAddress}}{{end}}' ${name}`).trim();
  for (const place of [`${address("es")} 9200`, `${address("es")} 9300`, `${address("rr")} 7000`])
    expect(d.m(`nc -zv -w 2 ${place}`).status).toBe(0);
  expect(d.m(`nc -z -w 2 ${address("rr")} 6379`).status).toBe(1);
  expect(d.m("docker run acme/own:1").stderr).toMatch(/images: \{ acme\/own: \{ http: 80 \} \}`\n$/);
});

test("arguments after the image go to its entrypoint or replace its command", () => {
  d.m("docker run -d --name aa -p 8080:80 containous/whoami -name hello");
  expect(d.text("curl -s 127.0.0.1:8080 | head -1")).toBe("Name: hello\n");
  expect(d.text("docker run --rm --entrypoint cat nginx /etc/hostname")).toMatch(/^[0-9a-f]{12}\n$/);
  expect(d.text("docker run --rm redis echo hi")).toBe("hi\n");
});

test("the host, container and none network modes work", () => {
  d.m("docker run -d --name hh --network host nginx; docker run -d --name aa nginx");
  expect(d.lab.shell("pc", "curl -s 192.168.200.10 | head -1").stdout).toBe("Hostname: m\n");
  expect(d.text("docker inspect -f '{{.HostConfig.NetworkMode}} {{.NetworkSettings.SandboxKey}}' hh")).toBe(
    "host /var/run/docker/netns/default\n",
  );
  expect(d.text("docker run --rm --network container:aa busybox wget -qO- 127.0.0.1 | head -1")).toMatch(
    /^Hostname: /,
  );
  expect(d.text("docker run --rm --network none busybox ip -o link | wc -l")).toBe("1\n");
  expect(d.text("docker rm -f hh; ip link show docker0 | wc -l")).toBe("hh\n2\n");
});

test("container network mode shares the hostname and name servers", () => {
  d.m("docker network create net; docker run -d --name db --network net --hostname store nginx");
  const shared = "docker run --rm --network container:db busybox";
  expect(
    d.text(`${shared} sh -c 'hostname; echo $HOSTNAME; grep -c store /etc/hosts; head -1 /etc/resolv.conf'`),
  ).toBe("store\nstore\n1\nnameserver 127.0.0.11\n");
  expect(d.m(`${shared} ping -c 1 db`).status).toBe(0);
});

test("--add-host, --dns, --dns-search and --link configure name resolution", () => {
  const args = "--add-host db:10.9.9.9 --dns 9.9.9.9 --dns-search corp.example --link aa:web";
  d.m("docker run -d --name aa nginx");
  const text = d.text(
    `docker run --rm ${args} busybox sh -c 'cat /etc/resolv.conf; grep -E "db|web" /etc/hosts'`,
  );
  expect(text).toBe("search corp.example\nnameserver 9.9.9.9\n10.9.9.9\tdb\n172.17.0.2\tweb\n");
});

test("a container restarts according to its restart policy", () => {
  d.m("docker run -d --name aa --restart on-failure:2 busybox sh -c 'echo run; exit 3'; sleep 5");
  expect(d.text("docker logs aa; docker inspect -f '{{.RestartCount}} {{.State.ExitCode}}' aa")).toBe(
    "run\nrun\nrun\n2 3\n",
  );
});

test("a server exits if its host network port is in use, and its task is retried", () => {
  const d = dockerLab();
  d.m(
    "docker run -d --name first --network host whoami; docker run -d --name second --network host whoami; sleep 1",
  );
  expect(d.text("docker inspect -f '{{.State.Status}} {{.State.ExitCode}}' first second")).toBe(
    "running 0\nexited 1\n",
  );
  expect(d.m("docker logs second").stderr).toBe("listen tcp :80: bind: address already in use\n");
  d.m(
    "docker rm -f first second; docker service create -d --name web --network host --replicas 2 nginx; sleep 20",
  );
  expect(d.text("docker service ls --format '{{.Replicas}}'")).toBe("1/2\n");
  expect(d.text("docker service ps web --format '{{.Error}}' | sort -u | tail -1")).toContain(
    "non-zero exit (1)",
  );
});

test("connect and disconnect work on a stopped container and persist across restarts", () => {
  const interfaces = (name: string): string =>
    d.text(`docker exec ${name} ip -4 -o addr show | grep -o 'eth.*/24'`).replaceAll(/ +inet /g, " ");
  d.m("docker network create --subnet 10.5.1.0/24 one; docker network create --subnet 10.5.2.0/24 two");
  d.m("docker run -d --name aa --network one nginx; docker network disconnect one aa");
  d.m("docker network connect --ip 10.5.1.9 one aa; docker restart aa");
  expect(interfaces("aa")).toBe("eth0 10.5.1.9/24\n");
  expect(d.text("docker inspect -f '{{.NetworkSettings.Networks.one.IPAMConfig.IPv4Address}}' aa")).toBe(
    "10.5.1.9\n",
  );
  d.m("docker stop aa; docker network connect two aa; docker network disconnect one aa");
  expect(
    d.text("docker inspect -f '{{range $name, $at := .NetworkSettings.Networks}}{{$name}}{{end}}' aa"),
  ).toBe("two\n");
  expect(d.m("docker network disconnect one aa").stderr).toContain("is not connected to the network one");
  d.m("docker start aa");
  expect(interfaces("aa")).toBe("eth0 10.5.2.2/24\n");
});

test("published ports are discarded in host mode and rejected in container mode", () => {
  expect(d.m("docker run -d --name hh --network host -p 80:80 nginx")).toMatchObject({
    stderr: "WARNING: Published ports are discarded when using host network mode\n",
    status: 0,
  });
  expect(d.m("docker run -d --network container:hh -p 80:80 nginx").stderr).toContain(
    "conflicting options: port publishing and the container type network mode",
  );
});

test("unnamed containers get unique names", () => {
  d.m("for i in $(seq 60); do docker create busybox; done");
  expect(d.text("docker ps -aq | wc -l")).toBe("60\n");
});

test("inspect shows every HostConfig field in Docker's order", () => {
  d.m("docker run -d --name whole -v vol:/data -v /srv:/x:ro -v /own --memory 64m --tmpfs /t:size=1m whoami");
  const fields = JSON.parse(d.text("docker inspect -f '{{json .HostConfig}}' whole"));
  expect(Object.keys(fields)).toHaveLength(66);
  expect(Object.keys(fields).slice(0, 5)).toEqual([
    ...["Binds", "ContainerIDFile", "LogConfig", "NetworkMode", "PortBindings"],
  ]);
  expect(fields).toMatchObject({
    Binds: ["vol:/data", "/srv:/x:ro"],
    NetworkMode: "default",
    IpcMode: "private",
    Tmpfs: { "/t": "size=1m" },
    Memory: 67108864,
    MemorySwap: 134217728,
    ShmSize: 67108864,
    BlkioDeviceReadBps: null,
    MemorySwappiness: null,
  });
  expect(d.text("docker inspect -f '{{json .Config.Volumes}}' whole")).toBe('{"/own":{}}\n');
});

test("out-of-range numbers are rejected before the image lookup", () => {
  const firstError = (args: string) => d.m(`docker run ${args} nothing`).stderr.split("\n")[0];
  expect(firstError("--health-cmd x --health-retries -5")).toBe(
    "docker: --health-retries cannot be negative.",
  );
  expect(firstError("--memory-swappiness 101")).toBe(
    "docker: invalid value: 101. Valid memory swappiness range is 0-100.",
  );
  expect(firstError("--mount x")).toBe(
    `invalid argument "x" for "--mount" flag: invalid field 'x' must be a key=value pair`,
  );
});

test("containers that ignore the stop signal are stopped in parallel", () => {
  d.m("for name in aa bb cc; do docker run -d --name $name busybox sleep 1d; done");
  expect(d.text("SECONDS=0; docker stop aa nosuch bb cc 2>&1 | cat; echo $SECONDS")).toBe(
    "aa\nbb\ncc\nError response from daemon: No such container: nosuch\n10\n",
  );
});

test.each(["-v ./html:/x", "--mount type=bind,src=./html,dst=/x"])(
  "Docker 28 accepts a relative bind source: %s",
  (mount) => {
    const source =
      "---\nprofile: docker-28\nsegments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { m: { lan: 10.0.0.1, docker: true } }\n---\n";
    const args = `mkdir -p /srv/html; cd /srv; echo hi > html/a; docker run --name aa ${mount} busybox cat /x/a`;
    const shown = "docker inspect -f '{{range .Mounts}}{{.Type}} {{.Source}}{{end}}' aa";
    expect(createLab({ source }).shell("m", `${args}; ${shown}`).stdout).toBe("hi\nbind /srv/html\n");
  },
);

test("docker stop with aa negative timeout never kills", () => {
  d.m("docker run -d --name aa busybox sleep 100");
  expect(d.text("SECONDS=0; docker stop -t -1 aa; echo $SECONDS")).toMatch(/^aa\n(?:99|100)\n$/);
});

test("a foreground client sees writes to PID 1's stdout and stderr", () => {
  const { stdout, stderr } = d.m(
    "docker run --name aa busybox sh -c 'echo a; echo b > /proc/1/fd/1; echo c > /proc/1/fd/2'",
  );
  expect([stdout, stderr]).toEqual(["a\nb\n", "c\n"]);
  expect(d.text("docker logs aa")).toBe("a\nb\n");
});

test("any process in a container can write to its log, also through a symlink", () => {
  const script = "echo a | tee /proc/1/fd/1 >/dev/null; ln -s /proc/1/fd/1 /l; echo b >f; cp f /l";
  d.m("docker run -d --name aa busybox sleep 100");
  expect(d.text(`docker exec aa sh -c '${script}'`)).toBe("");
  expect(d.text("docker logs aa")).toBe("a\nb\n");
});

test("curl can use /dev/stdout and /dev/stderr as output files", () => {
  d.m("docker run -d --name aa -p 80:80 traefik/whoami; sleep 1");
  const { stdout, stderr } = d.m("curl -s -D /dev/stderr -o /dev/stdout localhost");
  expect(stdout).toMatch(/^Hostname: /);
  expect(stderr).toMatch(/^HTTP\/1.1 200 OK\r\n/);
});

test("/dev/tty is the terminal even inside a pipeline, and is not modelled in a container", () => {
  expect(d.text("echo a | tee /dev/tty | wc -l")).toBe("a\n1\n");
  expect(() => d.m("docker run busybox sh -c 'echo >/dev/tty'")).toThrow(/not modelled: \/dev\/tty/);
});

// Expected output recorded with Docker 20.10.24.
test("start, rm -f and network rm print errors in argument order, and -f tolerates missing objects", () => {
  d.m("docker create --name c1 busybox sleep 100; docker network create n1");
  const [one, two] = ["nope", "nope2"].map((name) => `No such container: ${name}\n`);
  expect(d.m("docker start nope c1 nope2").text).toBe(
    `Error response from daemon: ${one}c1\nError response from daemon: ${two}Error: failed to start containers: nope, nope2\n`,
  );
  expect(d.m("docker rm -f nope c1 nope2; echo $?").text).toBe(`Error: ${one}c1\nError: ${two}0\n`);
  expect(d.m("docker network rm nope n1 nope2; echo $?").text).toBe(
    "Error: No such network: nope\nn1\nError: No such network: nope2\n1\n",
  );
  expect(d.m("docker rmi -f nope; echo $?").text).toBe("Error: No such image: nope\n0\n");
});
