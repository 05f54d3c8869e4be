/** The verdict of a lab file whose requests get status 501 from the model of a proxy. */
import { expect, test } from "vitest";
import { tempDirectory } from "../../cli/program.ts";
import { runLab } from "../../cli/real/lab.ts";

const directory = tempDirectory();
const files = {
  n: `events {} http { server {
    location /a { auth_request /check; }
    location /b { fastcgi_pass 10.8.0.11:9000; }
    location /own { return 501; }
  } }`,
  "t.yml": `http:
  routers: { r: { rule: "PathPrefix(\`/\`)", service: s, middlewares: [m] } }
  middlewares: { m: { forwardAuth: { address: "http://10.8.0.12" } } }
  services: { s: { loadBalancer: { servers: [{ url: "http://10.8.0.11" }] } } }`,
};
const START = `lb$ nginx -c n
  lb$ traefik --entrypoints.web.address=:81 --providers.file.filename=t.yml > /dev/null &
  lab$ wait 3s`;
const STATUS = "curl -s -o /dev/null -w '%{http_code}'";

test.each([
  ["curl -s lb/a", "undecided"],
  ["curl -s lb:81", "undecided"],
  ["curl -s lb/a/501 | grep -c secret\n0\n[1]", "undecided"],
  ["curl -s lb/a\nclient$ echo 0.501\n0.501", "undecided"],
  [`curl -s lb/a\nclient$ ${STATUS} lb/b\n501`, "undecided"],
  ["curl -s lb/own || true", "true"],
  [`${STATUS} lb/a\n501`, "true"],
  ["curl -si lb/a | grep -c 501\n1", "true"],
  ["curl -s lb:81\nmeshwire: not modelled: forwardauth of traefik", "true"],
  [`${STATUS} lb/a > out || true\nclient$ cat out\n501`, "true"],
])("%j is %s", (request, verdict) => {
  const { judgement, transcript } = runLab(directory, { commands: `${START}\nclient$ ${request}`, files });
  expect(judgement.verdict, transcript).toBe(verdict);
});
