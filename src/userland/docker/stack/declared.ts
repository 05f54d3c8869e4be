/** Checks on a Compose file that go beyond its schema (cli/compose/loader/loader.go). */
import { type Dict, dictOf, fail, isDict, listOf } from "./normalise.ts";

/** The version 3.N from which `external: { name: … }` is deprecated. */
const SINCE = { networks: 5, volumes: 4, secrets: 5, configs: 5 } as const;

const isGiven = (value: unknown): boolean =>
  isDict(value) ? Object.keys(value).length > 0 : value !== undefined && value !== "";

/**
 * Throws UsageError for conflicting keys, and returns deprecation warnings. `minor` is the N of version 3.N.
 */
export function checkDeclared(file: Dict, minor: number): string[] {
  for (const service of Object.values(dictOf(file.services)))
    for (const volume of listOf(dictOf(service).volumes))
      if (isDict(volume) && volume.type === "bind" && !isGiven(volume.source))
        fail('invalid mount config for type "bind": field Source must not be empty');
  return (["networks", "volumes", "secrets", "configs"] as const).flatMap((section) => {
    const kind = section.slice(0, -1);
    return Object.entries(dictOf(file[section])).flatMap(([name, given]) => {
      const config = dictOf(given);
      const { external } = config;
      if (external !== true && !isDict(external)) {
        if (isGiven(config.driver) && isGiven(config.file))
          fail(`${kind} ${name}: ${kind}.driver and ${kind}.file conflict; only use ${kind}.driver`);
        return [];
      }
      const conflict = ["driver", "driver_opts", "labels"].find((key) => isGiven(config[key]));
      if (section === "volumes" && conflict !== undefined)
        fail(`conflicting parameters "external" and "${conflict}" specified for volume "${name}"`);
      if (!isDict(external) || !isGiven(external.name)) return [];
      if (isGiven(config.name))
        fail(`${kind} ${name}: ${kind}.external.name and ${kind}.name conflict; only use ${kind}.name`);
      return minor < SINCE[section]
        ? []
        : [`${kind} ${name}: ${kind}.external.name is deprecated in favor of ${kind}.name`];
    });
  });
}
