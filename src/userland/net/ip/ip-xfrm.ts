/** `ip xfrm`: dispatches to `state` or `policy` (iproute2 6.1 ip/ipxfrm.c). */

import { NotModelledError } from "../../../util/errors.ts";
import type { ToolContext, ToolOutput } from "../../command/tool.ts";
import { isCommand } from "./args.ts";
import type { IpOptions } from "./ip-options.ts";
import { xfrmPolicy } from "./ip-xfrm-policy.ts";
import { xfrmState } from "./ip-xfrm-state.ts";
import { XFRM_USAGE } from "./usage.ts";

/** Runs `ip xfrm` with the arguments that follow the object name. */
export function ipXfrm(
  argv: readonly string[],
  options: IpOptions,
  context: ToolContext,
): ToolOutput | string {
  const [object = "", ...rest] = argv;
  if (options.json || options.oneline) throw new NotModelledError("ip -j or -o xfrm");
  if (isCommand(object, "state", "sa")) return xfrmState(rest, options, context);
  if (isCommand(object, "policy")) return xfrmPolicy(rest, options, context);
  if (isCommand(object, "monitor")) throw new NotModelledError("ip xfrm monitor");
  return { stdout: "", stderr: XFRM_USAGE, status: 255 };
}
