/** `ip link`: show, add, set and del (iproute2 6.1 ip/iplink.c). */
import { linkDel } from "../../../engine/ctl/link.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { ArgReader, deviceNamed, isCommand } from "./args.ts";
import { withNetnsNames } from "./ip-netns.ts";
import type { IpOptions } from "./ip-options.ts";
import { addLink } from "./link-add.ts";
import { parseLinkRequest } from "./link-args.ts";
import { linksOf, parseLinkFilter } from "./link-filter.ts";
import { briefJson, linkBrief, linkJson, linkText, toJson } from "./link-format.ts";
import { linkSet } from "./link-set.ts";

/** Runs `ip link` with the arguments that follow the object name. */
export function ipLink(argv: readonly string[], options: IpOptions, context: ToolContext): string {
  const [command = "show", ...rest] = argv;
  if (isCommand(command, "add")) addLink(rest, options.family, context);
  else if (isCommand(command, "set", "change")) linkSet(rest, context);
  else if (isCommand(command, "show", "list", "lst")) return showLinks(rest, options, context);
  else if (isCommand(command, "delete")) deleteLinks(rest, context);
  else if (isCommand(command, "replace", "help", "property", "xstats", "afstats"))
    throw new NotModelledError(`ip link ${command}`);
  else throw new UsageError(`Command "${command}" is unknown, try "ip link help".`, 255);
  return "";
}

/** iproute2 reads the options of `ip link set` here too, and the kernel ignores all but the name. */
function deleteLinks(argv: readonly string[], context: ToolContext): void {
  const { dev, group } = parseLinkRequest(new ArgReader(argv), context);
  if (dev === null && group !== null) throw new NotModelledError("ip link delete group");
  if (dev === null) throw new UsageError('Not enough information: "dev" argument is required.', 255);
  linkDel(deviceNamed(context.ns, dev));
}

function showLinks(argv: readonly string[], options: IpOptions, context: ToolContext): string {
  const devs = linksOf(context.ns, parseLinkFilter(argv, context.ns));
  if (options.json && options.brief) return `${toJson(devs.map((dev) => briefJson(dev, true)))}\n`;
  if (options.json) return `${toJson(devs.map((dev) => linkJson(dev, options, true)))}\n`;
  if (options.brief) return devs.map(linkBrief).join("");
  return withNetnsNames(devs.map((dev) => linkText(dev, options, true)).join(""), context);
}
