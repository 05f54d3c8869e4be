/** A container's own data has substitutes on the wire, and arrives as it was written. */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";

const source = (receiver: string): string => `---
segments: { lan: { subnet: 10.0.0.0/24 } }
machines: { a: { lan: 10.0.0.1, docker: true }, b: { lan: 10.0.0.2 } }
---
~~~console
b$ ${receiver} &
a$ docker run --rm nicolaka/netshoot sh -c "$(cat send.sh)"
b$ sleep 2
~~~
`;

test.each([
  "nc -l 90 </dev/null >got",
  "ncat -l 90 -c 'cat >got'",
  "socat -u TCP-LISTEN:90 - >got",
  "socat -u TCP-LISTEN:90 CREATE:got",
])("%s gets each byte", (receiver) => {
  const files = { "send.sh": "{ seq 10000 40000; printf 'a *'; } | nc -N 10.0.0.2 90" };
  const lab = createLab({ source: source(receiver), files });
  expect(lab.shell("b", "{ seq 10000 40000; printf 'a *'; } | cmp - got")).toMatchObject({
    status: 0,
    text: "",
  });
});
