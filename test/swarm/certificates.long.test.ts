/** Swarm certificates: renewal before expiry, root CA rotation, and the files in the state directory. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { expect, it } from "vitest";
import { readCertificate, validity, verifyChain } from "../../src/host/tls/certificate.ts";
import { newKeyPair } from "../../src/host/tls/keys.ts";
import { createLab } from "../../src/index.ts";
import { crossSign, issueCertificate, newRoot } from "../../src/swarm/rpc/certificates.ts";
import { Prng } from "../../src/util/prng.ts";
import { runsAll } from "../support/sample.ts";

const HOUR_NS = 3600e9;

const labSource = (machines: number, body: string): string => `---
seed: 3
segments:
  lan: { subnet: 192.168.200.0/24 }
machines:
${Array.from({ length: machines }, (_, i) => `  m${i + 1}: { lan: 192.168.200.1${i}, docker: true }\n`).join("")}---
\`\`\`console
m1$ docker swarm init --advertise-addr 192.168.200.10
m1$ docker swarm join-token worker -q
<token>
m1$ docker swarm join-token manager -q
<mtoken>
${body}\`\`\`
`;

it("a one-hour certificate is renewed within the hour", () => {
  const lab = createLab({ source: labSource(1, "") });
  const renewals = (): number =>
    Number(lab.shell("m1", "journalctl -u docker | grep -c '\"renewing certificate\"'").stdout);
  lab.wait(HOUR_NS);
  expect(renewals()).toBe(0);
  expect(lab.shell("m1", "docker swarm update --cert-expiry 59m").stderr).toContain(
    "minimum certificate expiry time is: 1h0m0s",
  );
  expect(lab.shell("m1", "docker swarm ca --rotate --cert-expiry 1h --quiet").status).toBe(0);
  lab.wait(HOUR_NS);
  expect(renewals()).toBeGreaterThan(0);
});

it("a node with a damaged key reports a swarm error and keeps its files", () => {
  const lab = createLab({ source: labSource(1, "") });
  const run = (command: string) => lab.shell("m1", command);
  const key = "/var/lib/docker/swarm/certificates/swarm-node.key";
  run(`systemctl stop docker; cp ${key} /tmp/key; echo junk > ${key}; systemctl start docker`);
  expect(run("docker node ls").stderr).toContain("This node is not a swarm manager. Use");
  expect(run("docker info | grep -A2 Swarm:").stdout).toBe(
    " Swarm: error\n  NodeID: \n  Error: invalid PEM-encoded private key\n",
  );
  run("systemctl restart docker; systemctl stop docker");
  expect(run(`cat ${key}`).stdout).toBe("junk\n");
  run(`cp /tmp/key ${key}; systemctl start docker`);
  lab.wait(30e9);
  expect(run("docker node ls").stdout).toContain("Leader");
});

it("a node whose certificate expired while it was stopped must leave and rejoin", () => {
  const lab = createLab({
    source: labSource(2, "m1$ docker swarm ca --rotate --cert-expiry 1h -q\n"),
  });
  const run = (machine: string, command: string) => lab.shell(machine, command);
  const join = () =>
    run(
      "m2",
      `docker swarm join --token ${run("m1", "docker swarm join-token worker -q").stdout.trim()} 192.168.200.10:2377`,
    );
  expect(join().stdout).toContain("joined");
  const id = run("m2", "docker info -f '{{.Swarm.NodeID}}'").stdout.trim();
  run("m2", "systemctl stop docker");
  lab.wait(1.1 * HOUR_NS);
  run("m2", "systemctl start docker");
  const text = new RegExp(
    "error while loading TLS certificate in /var/lib/docker/swarm/certificates/swarm-node\\.crt: " +
      `certificate \\(1 - ${id}\\) not valid after Sat, 21 Nov 2026 05:00:\\d\\d UTC, ` +
      "and it is currently Sat, 21 Nov 2026 05:06:\\d\\d UTC: x509: certificate has expired or is not yet valid: ",
  );
  expect(run("m2", "journalctl -u docker | grep 'cluster exited with error'").stdout).toMatch(text);
  const info = run("m2", "docker info | grep -A5 Swarm:").stdout;
  expect(info).toMatch(text);
  expect(info).toMatch(/^ Swarm: error\n {2}NodeID: \n {2}Error: /);
  expect(run("m2", "docker node ls").stderr).toContain("This node is not a swarm manager. Use");
  expect(run("m1", "docker node ls --filter name=m2").stdout).toContain(" Down ");
  expect(join().stderr).toContain("This node is already part of a swarm.");
  expect(run("m2", "docker swarm leave").stdout).toBe("Node left the swarm.\n");
  expect(join().stdout).toContain("joined");
  expect(run("m1", "docker node ls --filter name=m2").stdout).toContain(" Ready ");
});

it("docker swarm ca --rotate reissues all certificates and invalidates old tokens", () => {
  const body = `m2$ docker swarm join --token <token> 192.168.200.10:2377
m3$ docker swarm join --token <mtoken> 192.168.200.10:2377
m1$ docker service create -d --name web --replicas 2 -p 8080:80 whoami
lab$ wait 8s
`;
  const lab = createLab({ source: labSource(4, body) });
  const run = (machine: string, command: string) => lab.shell(machine, command);
  const tokenOf = () => run("m1", "docker swarm join-token worker -q").stdout.trim();
  const before = { root: run("m1", "docker swarm ca").stdout, token: tokenOf() };
  expect(before.root).toMatch(/^-----BEGIN CERTIFICATE-----\n[\w+/=\n]+-----END CERTIFICATE-----\n$/);
  const { stdout } = run("m1", "docker swarm ca --rotate");
  const after = run("m3", "docker swarm ca").stdout;
  expect(after).not.toBe(before.root);
  expect(stdout).toMatch(
    /^desired root digest: \n {2}rotated TLS certificates: \n {2}rotated CA certificates: {2}\n/,
  );
  expect(stdout).toMatch(/desired root digest: sha256:[0-9a-f]{64}\n-----BEGIN/);
  expect(stdout.endsWith(after)).toBe(true);
  expect(run("m1", "docker info").stdout).toContain("\n   Force Rotate: 1\n");
  const publicKey = new X509Certificate(after).publicKey.export({ type: "spki", format: "der" });
  for (const node of ["m1", "m2", "m3"])
    expect(
      JSON.parse(run("m1", `docker node inspect -f '{{json .Description.TLSInfo}}' ${node}`).stdout),
    ).toEqual({
      TrustRoot: after,
      // The value that the recorded daemons show.
      CertIssuerSubject: "MBMxETAPBgNVBAMTCHN3YXJtLWNh",
      CertIssuerPublicKey: publicKey.toString("base64"),
    });
  expect(run("m4", `docker swarm join --token ${before.token} 192.168.200.10:2377`).stderr).toContain(
    "remote CA does not match fingerprint",
  );
  expect(run("m4", `docker swarm join --token ${tokenOf()} 192.168.200.10:2377`).stdout).toContain("joined");
  lab.wait(20e9);
  expect(run("m1", "docker node ls --format '{{.Status}}'").stdout).toBe("Ready\n".repeat(4));
  expect(run("m4", "curl -s 192.168.200.13:8080 | grep -c Hostname").stdout).toBe("1\n");
});

it("the old root validates a new root's certificates only if it cross-signed that root", () => {
  const prng = new Prng(1, "roots");
  const [old, next, other] = [0, 1, 2].map(() => newRoot(prng, 0));
  const subject = { organization: "s", unit: "swarm-worker", name: "n" };
  const bytes = issueCertificate(next, subject, newKeyPair(prng).public, prng, HOUR_NS, 90 * 24 * HOUR_NS);
  const leaf = readCertificate(bytes);
  const trusts = (root: Uint8Array, others: readonly Uint8Array[] = [], nowNs = HOUR_NS): boolean =>
    verifyChain(leaf, others, root, nowNs) === null;
  expect(trusts(next.certificate)).toBe(true);
  expect(trusts(old.certificate)).toBe(false);
  expect(trusts(old.certificate, [crossSign(old, next, prng, 0)])).toBe(true);
  expect(trusts(old.certificate, [crossSign(other, next, prng, 0)])).toBe(false);
  expect(trusts(next.certificate, [], 91 * 24 * HOUR_NS + 1)).toBe(false);
  expect(validity(bytes)).toEqual({ fromNs: 0, untilNs: (90 * 24 + 1) * HOUR_NS });
});

if (runsAll())
  it("a node whose certificate expired during a partition is rejected until it rejoins", () => {
    const body = `m1$ docker swarm ca --rotate --cert-expiry 1h -q
m1$ docker swarm join-token worker -q
<now>
m2$ docker swarm join --token <now> 192.168.200.10:2377
lab$ cut lan m2
lab$ wait 62m
lab$ heal lan m2
lab$ wait 2m
`;
    const lab = createLab({ source: labSource(2, body) });
    const run = (machine: string, command: string) => lab.shell(machine, command);
    const states = () => run("m1", "docker node ls --format '{{.Hostname}} {{.Status}}'").stdout;
    expect(states()).toBe("m1 Ready\nm2 Down\n");
    const log = (text: string) => run("m2", `journalctl -u docker -o cat -g '${text}' | tail -1`).stdout;
    const refused = 'error="rpc error: code = Unavailable desc = connection closed" module=node';
    expect(log("agent: session failed")).toContain(`${refused}/agent`);
    // The backoff has grown to an hour.
    lab.wait(HOUR_NS);
    expect(log("failed to renew the certificate")).toContain(refused);
    expect(log("certificate is expired")).toContain(
      'level=warning msg="the current TLS certificate is expired',
    );
    expect(run("m2", "docker swarm leave").status).toBe(0);
    const token = run("m1", "docker swarm join-token worker -q").stdout.trim();
    expect(run("m2", `docker swarm join --token ${token} 192.168.200.10:2377`).stdout).toContain("joined");
    expect(states()).toBe("m1 Ready\nm2 Down\nm2 Ready\n");
  });

it("a partitioned node retries its renewal and succeeds soon after the partition heals", () => {
  const body = `m1$ docker swarm ca --rotate --cert-expiry 1h -q
m1$ docker swarm join-token worker -q
<now>
m2$ docker swarm join --token <now> 192.168.200.10:2377
lab$ cut lan m2
lab$ wait 40m
`;
  const lab = createLab({ source: labSource(2, body) });
  const log = "journalctl -u docker -o cat -g 'failed to renew the certificate' | wc -l";
  const failures = (): number => Number(lab.shell("m2", log).stdout);
  const before = failures();
  lab.wait(0.25 * HOUR_NS);
  const late = failures();
  expect(late - before).toBeGreaterThan(20);
  lab.shell("lab", "heal lan m2");
  lab.wait(0.2 * HOUR_NS);
  expect(failures() - late).toBeLessThan(2);
  expect(lab.shell("m1", "docker node ls --format '{{.Status}}'").stdout).toBe("Ready\nReady\n");
});

it("a node that was off during a root rotation reports the new root", () => {
  const body = `m2$ docker swarm join --token <token> 192.168.200.10:2377
m3$ docker swarm join --token <token> 192.168.200.10:2377
lab$ cut lan m3
m1$ docker swarm ca --rotate -d
lab$ wait 10s
lab$ crash m2
m1$ docker node rm --force m3
lab$ wait 5s
lab$ boot m2
lab$ wait 30s
`;
  const lab = createLab({ source: labSource(3, body) });
  const { stdout } = lab.shell("m1", "docker node ls --format '{{.Hostname}} {{.Status}} {{.TLSStatus}}'");
  expect(stdout).toBe("m1 Ready Ready\nm2 Ready Ready\n");
});

// Matches a real 20.10.24 swarm.
it("a new certificate expiry applies from the next leader on, even one from `swarm init`", () => {
  const lab = createLab({ source: labSource(2, "").replace("docker swarm init", "$& --cert-expiry 2h") });
  const token = lab.shell("m1", "docker swarm join-token -q worker").stdout.trim();
  const file = "/var/lib/docker/swarm/certificates/swarm-node.crt";
  const holds = (machine: string, hours: number): boolean =>
    lab.shell(machine, `openssl x509 -in ${file} -checkend ${hours * 3600}`).status === 0;
  const join = `docker swarm leave; docker swarm join --token ${token} 192.168.200.10:2377`;
  lab.shell("m2", join);
  expect([holds("m1", 2000), holds("m2", 2000)]).toEqual([true, true]);
  lab.shell("m1", "systemctl restart docker; sleep 10");
  lab.shell("m2", join);
  expect([holds("m2", 1), holds("m2", 3)]).toEqual([true, false]);
});

it("a backup of a running autolocked manager is locked too", () => {
  const lab = createLab({ source: labSource(1, "") });
  const run = (command: string) => lab.shell("m1", command).stdout;
  run("docker swarm update --autolock; cp -r /var/lib/docker/swarm /tmp/hot; docker swarm leave -f");
  run("cp -r /tmp/hot/* /var/lib/docker/swarm");
  expect(() => run("docker swarm init --force-new-cluster")).toThrow(/not modelled: .*restart docker first/);
  expect(run("systemctl restart docker; docker info -f '{{.Swarm.LocalNodeState}}'")).toBe("locked\n");
});

it("a removed state directory stays removed after a power failure", () => {
  const lab = createLab({
    source: labSource(1, "m1$ rm -r /var/lib/docker/swarm\nlab$ crash m1\nlab$ boot m1\n"),
  });
  expect(lab.shell("m1", "docker info -f '{{.Swarm.LocalNodeState}}'").stdout).toBe("inactive\n");
});

it("OpenSSL reads a node's key, and a locked manager's key with the unlock key", () => {
  const lab = createLab({ source: labSource(1, "") });
  const run = (command: string) => lab.shell("m1", command).stdout;
  const file = (kind: string) => run(`cat /var/lib/docker/swarm/certificates/swarm-node.${kind}`);
  const certificate = new X509Certificate(file("crt"));
  expect(certificate.checkPrivateKey(createPrivateKey(file("key")))).toBe(true);
  const unlockKey = run("docker swarm update --autolock >/dev/null; docker swarm unlock-key -q");
  expect(() => createPrivateKey({ key: file("key"), passphrase: "other" })).toThrow();
  const passphrase = Buffer.from(unlockKey.replace("SWMKEY-1-", ""), "base64");
  expect(certificate.checkPrivateKey(createPrivateKey({ key: file("key"), passphrase }))).toBe(true);
});

it("restarting the only manager without its Raft log is not modelled", () => {
  const lab = createLab({ source: labSource(1, "m1$ rm -r /var/lib/docker/swarm/raft\n") });
  expect(() => lab.shell("m1", "systemctl restart docker")).toThrow(/not modelled: .*\.wal is missing/);
});

it.each([
  ["sed -i 8d certificates/swarm-node.crt", /swarm-node\.crt is not a node certificate/],
  ["sed -i 6d certificates/swarm-root-ca.crt", /swarm-root-ca\.crt is not a swarm root certificate/],
  ["echo [null] > state.json", /state\.json lists a manager without a valid address/],
  [`echo '{"ListenAddr":5}' > docker-state.json`, /docker-state\.json is malformed/],
])("after `%s`, dockerd names the file that it cannot load", (damage, error) => {
  const lab = createLab({ source: labSource(1, "") });
  expect(() => lab.shell("m1", `cd /var/lib/docker/swarm; ${damage}; systemctl restart docker`)).toThrow(
    error,
  );
});

it("a root rotation overwrites a modified root certificate file", () => {
  const lab = createLab({ source: labSource(1, "") });
  const root = "/var/lib/docker/swarm/certificates/swarm-root-ca.crt";
  lab.shell("m1", `echo junk > ${root}; docker swarm ca --rotate -q; sleep 5`);
  expect(lab.shell("m1", `cat ${root}`).stdout).toBe(lab.shell("m1", "docker swarm ca").stdout);
});
