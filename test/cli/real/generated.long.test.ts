/** Compares the models with the installed programs on seeded combinations of settings. PROXY_SEED selects other ones. */
import { describe, expect, test } from "vitest";
import { Prng } from "../../../src/util/prng.ts";
import { requires } from "../../support/requires.ts";
import { sampled } from "../../support/sample.ts";
import { tempDirectory } from "../program.ts";
import { PROXIES, type ProxyKind } from "./examples.ts";
import { runLab } from "./lab.ts";

const SEED = Number(process.env["PROXY_SEED"] ?? 1);
const CONFIGURATIONS = 20;
const REQUESTS = ["/", "/", "/api/x?q=1", "/admin"].map(
  (path) => `client$ curl -si -H 'X-Forwarded-For: 192.0.2.7' 'lb${path}'`,
);
/** The status, the backend, the path and the client's address. */
const FACTS = /^(?:HTTP\S+ \d+|Hostname: .*|GET \S+|RemoteAddr: [\d.]+|X-Forwarded-For: .*|X-Real-IP: .*)/gim;

const directory = tempDirectory();
const factsOf = (outputs: string[]) => outputs.map((text) => text.match(FACTS));

/** Puts each example into one or two of the configurations. */
function configurationsOf({ examples, config }: ProxyKind): string[] {
  const prng = new Prng(SEED, "proxies");
  const dealt = Object.entries(examples).flatMap(([place, list]) =>
    list
      .split(/\s*[|\n]\s*/)
      .map((text) => ({ place, text, into: [prng.below(CONFIGURATIONS), prng.below(CONFIGURATIONS)] })),
  );
  return Array.from({ length: CONFIGURATIONS }, (_, i) =>
    config((place) =>
      dealt.filter((one) => one.place === place && one.into.includes(i)).map(({ text }) => text),
    ),
  );
}

for (const [name, proxy] of Object.entries(PROXIES))
  describe(name, requires("tap", "sandbox", "haproxy", "nginx"), () => {
    test.each(sampled(configurationsOf(proxy), 3))("agrees with its model on configuration %#", (config) => {
      const lab = { files: { config }, commands: [`lb$ ${proxy.command}`, ...REQUESTS].join("\n") };
      const model = runLab(directory, lab);
      const real = runLab(directory, lab, name);
      expect(model.lab.doubts("delivered"), config).toEqual([]);
      expect(factsOf(real.outputs), `${config}\n${real.transcript}`).not.toContain(null);
      expect(factsOf(model.outputs), config).toEqual(factsOf(real.outputs));
    });
  });
