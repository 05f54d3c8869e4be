/** Tells what the operator of a cluster can change from what belongs to a provider. */

import { isOffered, isOwnRouter } from "../../engine/nat-gateway/offers.ts";
import { gatewayOn } from "../../lab/diagnosis/provider-settings.ts";
import type { Remedy, Step } from "../../lab/diagnosis/remedy.ts";
import { isNatGateway, isTunnelDevice } from "../../lab/diagnosis/underlay.ts";
import type { Lab } from "../../lab/lab.ts";

/** Reports whether the operator has a shell on a machine. A plain router is a provider's, unless it translates or ends a tunnel. */
export function hasShell(lab: Lab, name: string): boolean {
  const gateway = gatewayOn(lab, name);
  if (gateway !== null) return isOwnRouter(gateway.settings.preset);
  const { forward, orchestrator } = lab.spec.machines.find((one) => one.name === name)!;
  if (!forward || orchestrator !== undefined) return true;
  return (
    isNatGateway(lab, name) ||
    lab
      .machine(name)
      .hostNs.devices()
      .some((dev) => dev.isUp && isTunnelDevice(dev))
  );
}

/** Reports whether the operator can make a gateway admit a port for the host with an int32 address. */
export function canOpen(lab: Lab, name: string, host: number): boolean {
  const settings = gatewayOn(lab, name)?.settings;
  if (settings === undefined) return hasShell(lab, name);
  // Every cloud has security groups for the hosts that have public addresses.
  const isPublic = settings.public.some(({ insideAddr }) => insideAddr === host);
  return isOffered(settings.preset, "open") || (isPublic && isOffered(settings.preset, "public"));
}

function isOwnStep(lab: Lab, { kind, machine, object }: Step): boolean {
  if (kind === "wait" || kind === "hardware") return kind === "wait";
  if (kind !== "gateway") return hasShell(lab, machine);
  const { preset } = gatewayOn(lab, machine)!.settings;
  return isOffered(preset, object) && (object === "open" || (isOwnRouter(preset) && object !== "public"));
}

/** Returns the first remedy that changes only what the operator owns, and deletes no firewall rule. */
export const ownRemedy = (lab: Lab, remedies: readonly Remedy[]): Remedy | undefined =>
  remedies.find(
    ({ steps, effect }) =>
      steps.every((one) => isOwnStep(lab, one)) &&
      !(effect === "removes" && remedies.some((one) => one.effect === "admits")),
  );
