/** Compares wget on a machine with the output of GNU Wget. */
import { beforeAll, expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { type DockerLab, dockerLab } from "../docker/lab.ts";

let d: DockerLab;
beforeAll(() => {
  d = dockerLab({}, { workers: 0 });
  d.m("docker run -d -p 8080:80 traefik/whoami");
});

test("writes the response to standard output or a file", () => {
  expect(d.text("wget -qO- http://127.0.0.1:8080/a | grep -E '^(GET|User-Agent)' | tr -d '\\r'")).toBe(
    "GET /a HTTP/1.1\nUser-Agent: Wget/1.21.3\n",
  );
  expect(d.text("wget -q localhost:8080 && grep -c Hostname index.html")).toBe("1\n");
  expect(d.text("wget -nv -O x localhost:8080 2>&1")).toMatch(
    /^\S{10} \S{8} URL:http:\/\/localhost:8080\/ \[(\d+)\/\1\] -> "x" \[1\]\n$/,
  );
});

test("fails at once on a refused connection and retries after a timeout", () => {
  const refused = d.m("wget http://127.0.0.1:81/");
  expect(refused.status).toBe(4);
  expect(refused.stderr).toMatch(
    /^--\S{10} \S{8}-- {2}http:\/\/127\.0\.0\.1:81\/\nConnecting to 127\.0\.0\.1:81\.\.\. failed: Connection refused\.\n$/,
  );
  d.m("iptables -I INPUT -i lo -p tcp --dport 82 -j DROP");
  expect(d.m("wget -T 1 -t 2 http://127.0.0.1:82/").stderr).toMatch(
    /timed out\.\nRetrying\.\n\n--.*--\s+\(try: 2\).*\n.*timed out\.\nGiving up\.\n\n$/,
  );
});

test("follows a redirect on the same connection and keeps the requested file name", () => {
  const lab = createLab({
    source: `---
segments:
  lan: { subnet: 10.0.0.0/24 }
machines:
  web: { lan: 10.0.0.1 }
  pc: { lan: 10.0.0.2 }
---
\`\`\`conf own.conf
events {}
http { server { listen 80; location = /a { return 302 /b; } location / { return 200 "here\\n"; } } }
\`\`\`
`,
  });
  lab.shell("web", "nginx -c /root/own.conf");
  const { stderr } = lab.shell("pc", "wget 10.0.0.1/a");
  expect(stderr).toContain("--  http://10.0.0.1/b\nReusing existing connection to 10.0.0.1:80.\n");
  expect(lab.shell("pc", "cat a").stdout).toBe("here\n");
});

test("reports a broken link with --spider", () => {
  const lab = createLab({
    source: "---\nsegments:\n  lan: { subnet: 10.0.0.0/24 }\nmachines:\n  m: { lan: 10.0.0.1 }\n---\n",
  });
  lab.shell(
    "m",
    "echo 'events {} http { server { listen 80; return 404; } }' > a.conf; nginx -c /root/a.conf",
  );
  const { stderr, status } = lab.shell("m", "wget --spider 10.0.0.1/x");
  expect(stderr).toContain("Remote file does not exist -- broken link!!!\n");
  expect(status).toBe(8);
});

test("saves files to the requested path without overwriting", () => {
  const lab = createLab({
    source: "---\nsegments:\n  lan: { subnet: 10.0.0.0/24 }\nmachines:\n  m: { lan: 10.0.0.1 }\n---\n",
  });
  lab.shell("m", "whoami --port 80 > /dev/null & sleep 1");
  const m = (command: string) => lab.shell("m", command);
  expect(m("wget -q -P a/b 10.0.0.1/x; wget -q 10.0.0.1/x; wget -q 10.0.0.1/x; ls a/b x*").stdout).toBe(
    "x\nx.1\n\na/b:\nx\n",
  );
  expect(m("wget -nc 10.0.0.1/x")).toMatchObject({
    stderr: "File ‘x’ already there; not retrieving.\n\n",
    status: 0,
  });
  expect(m("wget -q -O all 10.0.0.1/x 10.0.0.1/y; grep -c Hostname all").stdout).toBe("2\n");
  expect(m("wget -O /none/x 10.0.0.1/x")).toMatchObject({
    stderr: "/none/x: No such file or directory\n",
    status: 1,
  });
  expect(
    m("busybox wget -q 10.0.0.1/z; busybox wget -q 10.0.0.1/z; busybox wget -q -O /none/z 10.0.0.1"),
  ).toMatchObject({
    stderr: "wget: can't open 'z': File exists\nwget: can't open '/none/z': No such file or directory\n",
    status: 1,
  });
});

test("reports the size, duration and speed of a download", () => {
  const lab = createLab({
    source: `---
segments:
  lan: { subnet: 10.0.0.0/24, bandwidth: 10Mbit }
machines:
  web: { lan: 10.0.0.1 }
  pc: { lan: 10.0.0.2 }
---
`,
  });
  lab.shell("web", "head -c 2500000 /dev/zero > big; head -c 6173 big > page");
  lab.shell(
    "web",
    "echo 'events {} http { server { listen 80; root /root; } }' > own.conf; nginx -c /root/own.conf",
  );
  const { stderr } = lab.shell("pc", "wget 10.0.0.1/big");
  expect(stderr).toContain("\nLength: 2500000 (2.4M) [text/plain]\n");
  // The rate is 10 Mbit/s minus header overhead.
  expect(stderr).toContain(
    "\n\nbig                 100%[===================>]   2.38M  1.12MB/s    in 2.1s    \n\n",
  );
  expect(stderr).toMatch(/ \(1\.12 MB\/s\) - ‘big’ saved \[2500000\/2500000\]\n\n$/);
  // Recorded from real wget for a file of this size, except for the time.
  expect(lab.shell("pc", "wget -O /dev/null 10.0.0.1/page").stderr).toContain(
    "\n\n/dev/null           100%[===================>]   6.03K  --.-KB/s    in 0.004s  \n\n",
  );
  expect(lab.shell("pc", "wget -O /dev/null 10.0.0.1/big 10.0.0.1/big").stderr).toMatch(
    /\nTotal wall clock time: 4\.\ds\nDownloaded: 2 files, 4\.8M in 4\.\ds \(1\.12 MB\/s\)\n$/,
  );
});

test("reports a truncated download", () => {
  const lab = createLab({
    source: "---\nsegments:\n  lan: { subnet: 10.0.0.0/24 }\nmachines:\n  m: { lan: 10.0.0.1 }\n---\n",
  });
  lab.shell(
    "m",
    "(printf 'HTTP/1.1 200 OK\\r\\nContent-Length: 20\\r\\n\\r\\nabc' | nc -N -l 80 > /dev/null) & sleep 1",
  );
  const { stderr, status } = lab.shell("m", "wget -t 1 10.0.0.1/x");
  expect(stderr).toContain(
    "\nx                    15%[==>                 ]       3  --.-KB/s    in 0s      \n",
  );
  expect(stderr).toMatch(/\(\S+ KB\/s\) - Connection closed at byte 3\. Giving up\.\n\n$/);
  expect(status).toBe(4);
});

test("resumes a truncated download with Range requests", () => {
  const { m, text } = dockerLab({}, { swarm: false });
  // The server sends 40 bytes per connection, like the one used for the recording.
  m(`cat > serve <<'END'
part() {
  printf "HTTP/1.1 $1\\r\\nContent-Type: text/plain\\r\\nContent-Length: $2\\r\\n\\r\\n$3" | nc -N -l 8080
}
for i in 1 2 3 4; do ten=0123456789; forty=$forty$ten; done
part '200 OK' 100 $forty > one
part '206 Partial Content' 60 $forty > two
part '206 Partial Content' 20 01234567890123456789 > three
END
bash serve & sleep 1`);
  const { stderr, status } = m("wget http://localhost:8080/x");
  const lines = stderr.replace(/\d{4}-\d\d-\d\d [\d:]{8}/g, "TIME").split("\n");
  expect(status).toBe(0);
  expect(text("wc -c < x; cat x | cut -c38-42; grep -h ^Range one two three")).toBe(
    "100\n78901\nRange: bytes=40-\r\nRange: bytes=80-\r\n",
  );
  expect(lines.filter((line) => /^(?:--|Length|HTTP)/.test(line))).toEqual([
    "--TIME--  http://localhost:8080/x",
    "HTTP request sent, awaiting response... 200 OK",
    "Length: 100 [text/plain]",
    "--TIME--  (try: 2)  http://localhost:8080/x",
    "HTTP request sent, awaiting response... 206 Partial Content",
    "Length: 100, 60 remaining [text/plain]",
    "--TIME--  (try: 3)  http://localhost:8080/x",
    "HTTP request sent, awaiting response... 206 Partial Content",
    "Length: 100, 20 remaining [text/plain]",
  ]);
  expect(stderr).toMatch(/ - Connection closed at byte 40\. Retrying\.\n\n--/);
  expect(stderr).toContain(" 80%[++++++++=======>    ]");
  expect(stderr).toMatch(/ - ‘x’ saved \[100\/100\]\n\n$/);
});

test("-c continues a partial file", () => {
  const { m, text } = dockerLab({}, { swarm: false });
  m(
    "mkdir -p /srv/www; seq 1000 > /srv/www/s; docker run -d -p 80:80 -v /srv/www:/usr/share/nginx/html nginx",
  );
  m("seq 1000 | head -c 1000 > s");
  expect(m("wget -c localhost/s").stderr).toContain("\nLength: 3893 (3.8K), 2893 (2.8K) remaining");
  expect(text("seq 1000 | cmp - s && echo same")).toBe("same\n");
  expect(m("wget -c localhost/s").stderr).toContain(
    "The file is already fully retrieved; nothing to do.\n\n",
  );
});
