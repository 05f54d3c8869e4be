/** Tests how curl 7.88.1 frames request bodies and how nginx and traefik forward them. */
import { beforeAll, expect, test } from "vitest";
import { createLab, type LabHandle } from "../../src/index.ts";

const SOURCE = `---
segments:
  lan: { subnet: 10.0.0.0/24 }
machines:
  pc: { lan: 10.0.0.1 }
  proxy: { lan: 10.0.0.2 }
---
\`\`\`text n.conf
events {}
http { server { listen 80; location / { proxy_pass http://10.0.0.1:90; } } }
\`\`\`
\`\`\`text t.yml
http:
  routers: { r: { rule: "PathPrefix(\`/\`)", service: s } }
  services: { s: { loadBalancer: { servers: [{ url: "http://10.0.0.1:90" }] } } }
\`\`\`
`;
const RESPONSE = "HTTP/1.1 200 OK\\r\\nTransfer-Encoding: chunked\\r\\n\\r\\n3\\r\\nyes\\r\\n0\\r\\n\\r\\n";

let lab: LabHandle;
beforeAll(() => {
  lab = createLab({ source: SOURCE });
  lab.shell(
    "proxy",
    "nginx -c n.conf; traefik --entrypoints.web.address=:81 --providers.file.filename=t.yml > /dev/null &",
  );
});

/** Returns the framing headers and body that the server receives, followed by the output of curl. */
function received(curl: string): string {
  const server = `printf '${RESPONSE}' | nc -l -p 90 -q 1 > got & sleep 1`;
  const { stdout } = lab.shell("pc", `${server}; curl -s ${curl}; sleep 2`);
  const got = lab.shell("pc", "cat got").stdout.replaceAll("\r", "");
  const lines = got.split("\n").filter((line) => /^(?:Content-Length|Transfer-E)|^[^: ]*$/.test(line));
  return `${lines.join("\n")}=> ${stdout}`;
}

test.each([
  ["-H 'Transfer-Encoding: chunked' -d abc 10.0.0.1:90", "Transfer-Encoding: chunked\n\n3\nabc\n0\n\n=> yes"],
  ["-H 'Transfer-Encoding: chunked' -d abc 10.0.0.2", "Content-Length: 3\n\nabc=> yes"],
  ["-H 'Transfer-Encoding: chunked' -d abc 10.0.0.2:81", "Transfer-Encoding: chunked\n\n3\nabc\n0\n\n=> yes"],
  ["-T page 10.0.0.2/", "Content-Length: 5\n\nhello=> yes"],
])("curl %s", (curl, text) => {
  lab.shell("pc", "printf hello > page");
  expect(received(curl)).toBe(text);
});

test("each chunked request on a persistent connection gets its own response, and a malformed chunk gets 400", () => {
  const ask =
    "curl -s -w '%{http_code} %{num_connects}\\n' -o /dev/null -o /dev/null -H 'Transfer-Encoding: chunked' -d abc";
  lab.shell("pc", "whoami 90 &");
  for (const port of [80, 81])
    expect(lab.shell("pc", `${ask} 10.0.0.2:${port}/a 10.0.0.2:${port}/b`).stdout).toBe("200 1\n200 0\n");
  const bad =
    "printf 'POST / HTTP/1.1\\r\\nHost: a\\r\\nTransfer-Encoding: chunked\\r\\n\\r\\nzz\\r\\n' | nc -q 1 10.0.0.2 80 | head -1";
  expect(lab.shell("pc", bad).stdout).toBe("HTTP/1.1 400 Bad Request\r\n");
});

test("curl decodes a chunked response that is split anywhere, and does not wait for the close", () => {
  const head = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
  const pieces = [`${head}3\r\ny`, ..."es\r\n2;a\r\nno\r\n0\r\nA: b\r\n\r\n"];
  const writes = pieces.map((piece) => `printf ${JSON.stringify(piece)}; sleep 0.1`).join("; ");
  lab.shell("pc", `(sleep 2; ${writes}; sleep 60) | nc -l -p 91 > /dev/null & sleep 1`);
  expect(lab.shell("pc", "curl -sS -m 20 10.0.0.1:91")).toMatchObject({ stdout: "yesno", status: 0 });
});
