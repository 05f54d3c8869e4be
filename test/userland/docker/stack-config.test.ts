/** Tests docker stack config against the output of the Docker 28 client. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const source = (profile: string): string => `---
profile: ${profile}
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { a: { lan: 10.1.0.1, docker: true } }
---
\`\`\`yaml a.yml
x-common: &common { restart: always }
services:
  web:
    <<: *common
    image: "nginx:\${TAG:-1.25}"
    ports: ["8080-8081:80-81", { target: 90, mode: host }]
    volumes: ["./conf:/etc/nginx:ro", "data:/data"]
    environment: [Z=1, A_B=yes, AB=2]
    healthcheck: { test: curl localhost, interval: 90s }
    deploy: { replicas: 0, resources: { limits: { memory: 50M } } }
volumes: { data: }
\`\`\`
\`\`\`yaml b.yml
services: { web: { hostname: w } }
networks: { default: { external: true, name: pub } }
\`\`\`
`;

test("several files are merged into one", () => {
  const lab = createLab({ source: source("docker-28") });
  expect(lab.shell("a", "docker stack config -c a.yml -c b.yml").stdout).toBe(`version: "3.13"
services:
  web:
    deploy:
      replicas: 0
      resources:
        limits:
          memory: "52428800"
    environment:
      A_B: "yes"
      AB: "2"
      Z: "1"
    hostname: w
    healthcheck:
      test:
        - CMD-SHELL
        - curl localhost
      interval: 1m30s
    image: nginx:1.25
    ports:
      - mode: host
        target: 90
      - mode: ingress
        target: 80
        published: 8080
        protocol: tcp
      - mode: ingress
        target: 81
        published: 8081
        protocol: tcp
    restart: always
    volumes:
      - type: volume
        source: data
        target: /data
      - type: bind
        source: /root/conf
        target: /etc/nginx
        read_only: true
networks:
  default:
    name: pub
    external: true
volumes:
  data: {}
x-common:
  restart: always
`);
  const old = createLab({ source: source("docker-20.10") });
  expect(() => old.shell("a", "docker stack config -c a.yml")).toThrow("use `profile: docker-28`");
});

test("each kind of key is merged as by the real client", () => {
  const recorded = readFileSync(join(import.meta.dirname, "fixtures/merged-stack.md"), "utf8");
  const [source, expected] = recorded.split(/```console\n.*\n/);
  const { stdout } = createLab({ source }).shell("a", "docker stack config -c a.yml -c b.yml");
  expect(`${stdout}\`\`\`\n`).toBe(expected);
});

test("--skip-interpolation leaves variables unexpanded", () => {
  const lab = createLab({ source: source("docker-28") });
  const image = (options: string): string =>
    lab.shell("a", `TAG= docker stack config ${options} -c a.yml | grep image`).stdout.trim();
  expect(image("--skip-interpolation")).toBe(`image: nginx:\${TAG:-1.25}`);
  expect(image("")).toBe("image: nginx:1.25");
});
