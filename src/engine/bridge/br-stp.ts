/**
 * Port and bridge states with STP off (net/bridge/br_stp_if.c). A port forwards as soon as it is up. The
 * bridge derives its carrier from the ports, and uses their lowest MAC address unless the user has set one.
 */
import { netifCarrierOff, netifCarrierOn } from "../core/link-watch.ts";
import { brFdbChangeMacAddress, brFdbDeleteByPort } from "./br-fdb-local.ts";
import {
  BR_STATE_DISABLED,
  BR_STATE_FORWARDING,
  type Bridge,
  type BridgePort,
  PORT_STATES,
} from "./br-private.ts";

/** The address was set by the user. */
const NET_ADDR_SET = 3;

/** Writes a port's state change to the kernel log. */
export function brLogPort(port: BridgePort, text: string): void {
  const bridge = port.br.dev;
  bridge.ns.kernel.printk(`${bridge.name}: port ${port.portNo}(${port.dev.name}) entered ${text}`);
}

/** Reports whether the bridge and the port's device are operational (netif_running and netif_oper_up). */
function canForward(port: BridgePort): boolean {
  return port.br.dev.isUp && port.dev.isUp && port.dev.carrier;
}

/** Updates a port's state to match its device (br_port_carrier_check). */
export function brPortCarrierCheck(port: BridgePort): void {
  const able = canForward(port);
  if (able && port.state === BR_STATE_DISABLED) {
    brLogPort(port, "blocking state");
    port.state = BR_STATE_FORWARDING;
    brLogPort(port, "forwarding state");
  } else if (!able && port.state !== BR_STATE_DISABLED) brStpDisablePort(port);
  brPortStateSelection(port.br);
}

/** Sets the state that the user asks for. Without STP, a blocking port forwards again at once (br_set_port_state). */
export function brSetPortState(port: BridgePort, state: number): void {
  port.state = state === BR_STATE_DISABLED ? state : BR_STATE_FORWARDING;
  brLogPort(port, `${PORT_STATES[port.state]} state`);
  brPortStateSelection(port.br);
}

/** Disables a port, and deletes its learned addresses unless a backup port takes their frames (br_stp_disable_port). */
export function brStpDisablePort(port: BridgePort): void {
  if (port.state !== BR_STATE_DISABLED) {
    port.state = BR_STATE_DISABLED;
    brLogPort(port, "disabled state");
  }
  if (port.backup === null) brFdbDeleteByPort(port.br, port, false);
}

/** Turns the bridge's carrier on if any port is forwarding, and off otherwise (br_port_state_selection). */
export function brPortStateSelection(br: Bridge): void {
  let live = false;
  for (const port of br.ports) if (port.state === BR_STATE_FORWARDING) live = true;
  if (live) netifCarrierOn(br.dev);
  else netifCarrierOff(br.dev);
}

/** Gives the bridge its lowest port address, unless the user has set one (br_stp_recalculate_bridge_id). */
export function brStpRecalculateBridgeId(br: Bridge): void {
  if (br.dev.addrAssign === NET_ADDR_SET) return;
  let hi = 0;
  let lo = 0;
  for (const { dev } of br.ports) {
    const none = hi === 0 && lo === 0;
    if (none || dev.addrHi < hi || (dev.addrHi === hi && dev.addrLo >>> 0 < lo >>> 0)) {
      hi = dev.addrHi;
      lo = dev.addrLo;
    }
  }
  if (hi !== br.dev.addrHi || lo !== br.dev.addrLo) brStpChangeBridgeId(br, hi, lo);
}

/** Changes the bridge's MAC address (br_stp_change_bridge_id). */
export function brStpChangeBridgeId(br: Bridge, hi: number, lo: number): void {
  brFdbChangeMacAddress(br, hi, lo);
  br.dev.addrHi = hi;
  br.dev.addrLo = lo;
  brPortStateSelection(br);
  br.dev.ns.notify("addressChanged", br.dev);
}
