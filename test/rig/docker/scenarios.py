"""The scenarios of the Docker recordings. Each continues with the swarm that the earlier ones left."""

import time

from uml import nodes

from .recorder import Recorder, query, wait_for

CLIENT = "192.168.200.1"
MANAGER = "192.168.200.10"
WORKER1 = "192.168.200.11"
WORKER2 = "192.168.200.12"
GWBRIDGE = "172.18.0.1"
CREATE = "docker service create -d --name"
ON_WORKER1 = "--constraint node.hostname==swarm-worker1"
ON_WORKER2 = "--constraint node.hostname==swarm-worker2"
IN_SANDBOX = "nsenter --net=/var/run/docker/netns/ingress_sbox"
IN_CLI = "docker exec $(docker ps -qf name=cli.1)"
CONNTRACK = "conntrack -L -o extended"
STATUS = "echo rc=$?"
IPVS_LISTINGS = ["ipvsadm -Ln --stats", "ipvsadm -Lnc", "ipvsadm -Ln --nosort"]


def find_task(name):
    """Return a command after which the prefix `$TASK` runs the node's programs in a task's network."""
    return f'TASK="nsenter -n -t $(docker inspect -f {{{{.State.Pid}}}} $(docker ps -qf name={name}))"'


def address_of(node, container, network):
    """Return a container's address on a network."""
    template = f"{{{{.NetworkSettings.Networks.{network}.IPAddress}}}}"
    return query(node, f"docker inspect -f {template} $(docker ps -qf name=^{container})").strip()


def curl(target, seconds):
    """Return the command for one HTTP request."""
    return f"curl -sS --max-time {seconds} http://{target}/"


def list_load_balancers(lab):
    """Log the virtual services, their rules and the containers of every node."""
    lab.run(
        "docker",
        f"{IN_SANDBOX} ipvsadm -Ln --nosort",
        f'{IN_SANDBOX} iptables-save -c | grep -E "MARK|ipvs"',
        'for f in /var/run/docker/netns/lb_*; do echo "== $f"; nsenter --net=$f ipvsadm -Ln --nosort; done',
        "iptables-save -c | grep DOCKER-INGRESS",
        'docker ps --format "{{.Names}} {{.Status}}"',
    )


def ingress(lab):
    """Create the swarm and the service `web`, and request its published port on each node."""
    lab.run("all", "uname -a", r'sysctl -a 2>/dev/null | grep -E "^net\."')
    lab.dump("00-pre-swarm", "m", sysctls=True)
    with lab.capture("00-init-join"):
        lab.run("m", f"docker swarm init --advertise-addr {MANAGER}")
        lab.dump("01-init", "m", sysctls=True)
        token = lab.run("m", "docker swarm join-token worker -q")
        lab.run("m", "docker swarm join-token worker")
        for node in ("w1", "w2"):
            lab.run(node, f"docker swarm join --token {token} {MANAGER}:2377")
        time.sleep(2)
        lab.run("m", "docker node ls")
    lab.dump("02-joined")
    with lab.capture("01-service-create"):
        lab.run("m", "docker network create -d overlay mynet")
        lab.run("m", "docker network ls --no-trunc")
        lab.run("m", "docker service create --name web --network mynet -p 8080:80 --replicas 2 whoami")
        time.sleep(2)
        lab.run("m", "docker service ls")
        lab.run("m", "docker service ps web")
    lab.dump("03-service", sysctls=True)
    listings = [f"{IN_SANDBOX} {command}" for command in ("ipvsadm -Ln", "ipvsadm -Lnc", CONNTRACK)]
    for number, node, address in ((10, "m", MANAGER), (11, "w1", WORKER1), (12, "w2", WORKER2)):
        for attempt in "ab":
            with lab.capture(f"{number}{attempt}-curl-{node}"):
                lab.run("c", curl(f"{address}:8080", 10))
                lab.run(node, *listings, f"{CONNTRACK} -p tcp --dport 8080")
            if (node, attempt) == ("m", "a"):
                lab.dump("10-after-first-curl-m")
    with lab.capture("13-curl-w2-x6"):
        lab.run("c", f"for i in 1 2 3 4 5 6; do {curl(f'{WORKER2}:8080', 10)}; sleep .3; done")
    lab.run(
        "m",
        "docker info",
        "docker version",
        "docker service inspect --pretty web",
        "docker service ps --no-trunc web",
        "docker network inspect mynet ingress docker_gwbridge bridge",
    )
    lab.dump("20-after-all")


def udp(lab):
    """Send to a published UDP port, from one source port and from several."""
    send = "/share/.bin/udpc.py"
    lab.run("m", f"{CREATE} udpecho --network mynet -p 5353:5353/udp --replicas 2 whoami")
    wait_for("udpecho")
    lab.run("m", "docker service ls", "docker service ps udpecho")
    lab.dump("00-service")
    with lab.capture("10-same-5tuple-m"):
        lab.run("c", f"{send} {MANAGER} 5353 40000 3")
        listings = [f"{IN_SANDBOX} {command}" for command in (*IPVS_LISTINGS, CONNTRACK)]
        lab.run("m", *listings, f"{CONNTRACK} -p udp --dport 5353")
    with lab.capture("11-different-5tuples-m-and-w2"):
        lab.run("c", f"for p in 40001 40002 40003 40004 40000; do {send} {MANAGER} 5353 $p 1; done")
        lab.run("c", f"for p in 40001 40002 40003 40004; do {send} {WORKER2} 5353 $p 2; done")
    lab.dump("20-after")


def query_names(lab):
    """Query Docker's embedded DNS server from the task of `cli`."""
    lab.run("w2", f'{IN_CLI} sh -c "cat /etc/resolv.conf; cat /etc/hosts; ip addr; ip route; ip neigh"')
    for name in ("web", "tasks.web", "rr"):
        lab.run("w2", f"{IN_CLI} nslookup {name} 127.0.0.11")
    vips = 'docker service inspect -f "{{range .Endpoint.VirtualIPs}}{{println .Addr}}{{end}}" web'
    vip = query("m", f"{vips} | grep ^10.0.1. | cut -d/ -f1").strip()
    dig = "$TASK dig +tries=1 +time=3 @127.0.0.11"
    other_names = "$(hostname) swarm-manager ingress host.docker.internal gateway.docker.internal WEB web."
    lab.run(
        "w2",
        find_task("cli.1"),
        f"for n in web tasks.web rr tasks.rr nosuchname web.mynet; do {dig} $n A; {dig} $n AAAA; done",
        f"{dig} -x {vip}",
        f"for a in $($TASK dig +short @127.0.0.11 tasks.web) 127.0.0.1 {GWBRIDGE}; do {dig} -x $a; done",
        f"for n in {other_names}; do {dig} $n A; done",
        f"for t in MX SRV HTTPS ANY; do {dig} web $t; done",
        f"{dig} +tcp web A",
    )


def east_west(lab):
    """Create the service `cli`, and reach other services from it by VIP and by DNS round robin."""
    lab.run(
        "m",
        f"{CREATE} cli --network mynet {ON_WORKER2} busybox sleep 1000000",
        f"{CREATE} rr --endpoint-mode dnsrr --network mynet --replicas 2 whoami",
    )
    wait_for("cli", "rr")
    lab.run("m", "docker service ls", *(f"docker service ps {name}" for name in ("cli", "rr", "web")))
    lab.dump("00-services")
    with lab.capture("10-dns"):
        query_names(lab)
    with lab.capture("11-vip-http"):
        for _ in range(3):
            lab.run("w2", f"{IN_CLI} wget -qO- http://web/")
        for command in (*IPVS_LISTINGS, CONNTRACK, "iptables-save -c -t nat", "iptables-save -c -t mangle"):
            lab.run("w2", f"nsenter --net=$(echo /var/run/docker/netns/lb_*) {command}")
        lab.run("w2", find_task("cli.1"), f"$TASK {CONNTRACK}")
    with lab.capture("12-ping-vip-tasks-dnsrr"):
        lab.run("w2", f"{IN_CLI} ping -c 2 web")
        tasks = rf'{IN_CLI} nslookup tasks.web 127.0.0.11 | grep -oE "10\.0\.1\.[0-9]+"'
        lab.run("w2", f"for i in $({tasks}); do {IN_CLI} ping -c 2 $i; done")
        for name in ("tasks.web", "rr", "rr"):
            lab.run("w2", f"{IN_CLI} wget -qO- http://{name}/")
    lab.dump("20-after")


def north_south(lab):
    """Reach the client from a task, and a plain container from the client."""
    lab.run("c", "nohup setsid /share/.bin/whoami 9000 >/dev/null 2>&1 & sleep .5", "ss -ltn")
    with lab.capture("10-egress"):
        lab.run("w2", f"{IN_CLI} ping -c 2 {CLIENT}")
        lab.run("w2", f"{CONNTRACK} -p icmp", "iptables -t nat -nvL POSTROUTING")
        lab.run("w2", f"{IN_CLI} wget -qO- http://{CLIENT}:9000/")
        lab.run("w2", CONNTRACK)
        lab.run("w2", f"{IN_CLI} wget -T 5 -qO- http://{CLIENT}:9999/")
        lab.run("w2", f"{IN_CLI} traceroute -n -m 3 -q 1 -w 2 {CLIENT}")
        for address in (MANAGER, WORKER2, GWBRIDGE):
            lab.run("w2", f"{IN_CLI} ping -c 1 -W 2 {address}")
    lab.run("w1", "docker run -d --name plain -p 8090:80 whoami")
    with lab.capture("11-docker-run-p"):
        lab.run("c", curl(f"{WORKER1}:8090", 5))
        lab.run("w1", "docker ps", "docker port plain", "ss -ltnp | grep 8090", "ps ax | grep [d]ocker-proxy")
        lab.run("w1", "iptables-save -c", curl("127.0.0.1:8090", 5), curl(f"{WORKER1}:8090", 5))
        address = address_of("w1", "plain", "bridge")
        lab.run("c", f"ip route add 172.17.0.0/16 via {WORKER1}", curl(address, 3), STATUS)
        lab.run("c", f"ping -c 1 -W 1 {address}", "ip route del 172.17.0.0/16")
    lab.dump("20-after")


def encrypted(lab):
    """Send packets of several sizes over an encrypted overlay."""
    lab.run(
        "m",
        "docker network create -d overlay --opt encrypted enc",
        f"{CREATE} ea --network enc {ON_WORKER1} whoami",
        f"{CREATE} eb --network enc {ON_WORKER2} whoami",
    )
    wait_for("ea", "eb")
    lab.run("m", "docker service ls", "docker network inspect enc")
    lab.dump("00-service")
    address = address_of("w1", "ea", "enc")
    with lab.capture("11-ping-curl-sizes"):
        lab.run("w2", find_task("^eb"), f"$TASK ping -c 3 {address}")
        lab.run("w2", "docker exec $(docker ps -qf name=^eb) nslookup ea 127.0.0.11")
        lab.run("w2", find_task("^eb"), f"$TASK {curl(address, 5)}")
        lab.run(
            "w2",
            find_task("^eb"),
            f"for s in 1370 1380 1390 1400 1422; do $TASK ping -c 1 -W 2 -s $s -M do {address}; done",
            "$TASK ip link show",
            f'$TASK curl -sS --max-time 5 "http://{address}/data?size=20000" | wc -c',
        )
        lab.run("docker", "ip -s xfrm state", "ip xfrm policy", "iptables-save -c")
    lab.dump("21-after")


def failure(lab):
    """Request an unpublished port, and a service without replicas."""
    with lab.capture("10-unpublished-port"):
        lab.run("c", curl(f"{MANAGER}:8099", 3))
    with lab.capture("11-zero-replicas"):
        lab.run("m", "docker service scale -d web=0", "sleep 8", "docker service ls")
        list_load_balancers(lab)
        lab.run("c", curl(f"{MANAGER}:8080", 4), STATUS)
        lab.run("w2", f"{IN_CLI} wget -T 4 -qO- http://web/", STATUS)
        lab.run("w2", f"{IN_CLI} nslookup web 127.0.0.11", f"{IN_CLI} nslookup tasks.web 127.0.0.11")
    with lab.capture("12-scale-0-to-2"):
        lab.run("m", "docker service scale -d web=2")
        wait_for("web")
        lab.run("m", "docker service ps web")
        time.sleep(2)
    list_load_balancers(lab)


def host_mode_and_hairpin(lab):
    """Request a port in host mode, and the ingress port from the nodes and from a task."""
    entries = f"{CONNTRACK} -p tcp | grep 8080"
    publish = "--publish mode=host,target=80,published=8081"
    lab.run("m", f"{CREATE} hm --network mynet {ON_WORKER1} {publish} whoami")
    wait_for("hm")
    lab.run("m", "docker service ls", 'docker service inspect hm -f "{{json .Endpoint}}"')
    lab.dump("00-service", "w1")
    with lab.capture("10-hostmode-from-client"):
        lab.run("c", curl(f"{WORKER1}:8081", 4), curl(f"{WORKER2}:8081", 4))
    with lab.capture("11-hostmode-local"):
        lab.run("w1", "ss -ltnp | grep 808", "ps ax | grep [d]ocker-proxy")
        lab.run("w1", curl("127.0.0.1:8081", 4), curl(f"{WORKER1}:8081", 4))
    with lab.capture("12-ingress-from-node-itself"):
        for node, address in (("m", MANAGER), ("w2", WORKER2)):
            lab.run(node, "sysctl net.ipv4.conf.{all,docker_gwbridge,lo}.route_localnet")
            lab.run(node, "ss -ltn | grep 8080", curl("127.0.0.1:8080", 4), STATUS)
            lab.run(node, curl(f"{address}:8080", 4), STATUS, entries)
    with lab.capture("15-container-to-own-node-ip-hairpin-nopromisc"):
        for address in (WORKER2, MANAGER, GWBRIDGE):
            lab.run("w2", find_task("cli.1"), "$TASK " + curl(f"{address}:8080", 4), STATUS, entries)


def allocation(lab):
    """List the addresses, ports and interfaces of services on several networks."""
    service = "{{.Spec.Name}} {{json .Endpoint.VirtualIPs}} {{json .Endpoint.Ports}}"
    network = "{{.Name}} {{json .IPAM.Config}} {{json .Options}} {{json .Containers}}"
    listings = [
        f'docker service inspect -f "{service}" $(docker service ls -q)',
        f'docker network inspect -f "{network}" $(docker network ls -q -f driver=overlay)',
    ]
    lab.run("m", *listings)
    for name, overlay, ports in (("web2", "net2", "-p 8082:80 -p 8083:80/udp"), ("ab", "aaa", "-p 8085:80")):
        lab.run("m", f"docker network create -d overlay {overlay}")
        lab.run("m", f"{CREATE} {name} --network {overlay} --network mynet {ports} --replicas 2 whoami")
        wait_for(name)
    lab.run("m", "docker service ps web2 ab")
    lab.run("m", *listings)
    list_load_balancers(lab)
    show = 'docker inspect -f "{{.Name}}" $c; docker exec $c sh -c "ip addr; ip route; cat /etc/hosts"'
    lab.run("docker", f"for c in $(docker ps -q -f name=^web2 -f name=^ab); do {show}; done")
    lab.run("m", "docker service rm web2 ab", "sleep 3", "docker network rm net2 aaa", "docker network ls")


SCENARIOS = {
    "S01-ingress": ingress,
    "S02-udp": udp,
    "S03-eastwest": east_west,
    "S04-northsouth": north_south,
    "S08-encrypted": encrypted,
    "S06-failure": failure,
    "S07-hostmode-hairpin": host_mode_and_hairpin,
    "S10-allocation": allocation,
}


def record(names):
    """Run Docker scenarios on the nodes of `lab up`."""
    nodes.select("m,w1,w2,c")  # Exits if one is missing.
    for name in names:
        recorder = Recorder(name)
        SCENARIOS[name](recorder)
        print("recorded", recorder.directory, flush=True)
