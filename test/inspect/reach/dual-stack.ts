/** A dual-stack lab whose server listens on port 80. */
import { expect } from "vitest";
import { createLab } from "../../../src/index.ts";

const source = `---
segments:
  lan: { subnet: 10.0.0.0/24, subnet6: "2001:db8::/64" }
machines:
  client: { lan: { address: 10.0.0.1, address6: "2001:db8::1" } }
  old: { lan: 10.0.0.3 }
  server: { lan: { address: 10.0.0.2, address6: "2001:db8::2" } }
---
`;
export const query = { from: "client", to: "server", ports: "80", protocol: "tcp" } as const;

export function labWith(commands = "true") {
  const lab = createLab({ source });
  expect(lab.shell("server", `nc -6lk 80 &\nsleep 1; ${commands}`)).toMatchObject({ status: 0 });
  return lab;
}
