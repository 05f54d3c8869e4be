/** Turns the capture options of a command into the settings of its files. */
import { compileFilter, FilterError, UnknownHostError } from "../../analysis/filter/filter.ts";
import { HostNames } from "../../engine/host-names.ts";
import type { CaptureLimits } from "../../engine/pcap/capture-limits.ts";
import { DEFAULT_SNAPLEN } from "../../engine/pcap/frame.ts";
import type { FramePredicate } from "../../engine/pcap/recorder.ts";
import type { Lab } from "../../lab/lab.ts";
import { UsageError } from "../../util/errors.ts";

export interface CaptureFlags {
  readonly captureFormat?: "pcap" | "pcapng";
  /** In bytes. As in tcpdump, 0 selects the default. `auto` writes the payload of a long connection once. */
  readonly snaplen?: number | "auto";
  readonly captureFilter?: string;
}

export interface CaptureSettings extends CaptureLimits {
  /** Whether only the pcap file of each interface is written, which needs no traces. */
  readonly isPlain: boolean;
}

/** Throws UsageError or NotModelledError for a bad filter. */
export function captureSettings(lab: Lab, flags: CaptureFlags = {}): CaptureSettings {
  return {
    isPlain: flags.captureFormat === "pcap",
    snapLen: flags.snaplen === "auto" ? DEFAULT_SNAPLEN : flags.snaplen || DEFAULT_SNAPLEN,
    cutsBulk: flags.snaplen === "auto",
    filter: flags.captureFilter === undefined ? null : filterOf(lab, flags.captureFilter),
  };
}

function filterOf(lab: Lab, expression: string): FramePredicate {
  const names = new HostNames(lab);
  names.addAll();
  try {
    return compileFilter(expression, { hosts: (name) => names.addressesNamed(name), netmask: 0 });
  } catch (error) {
    if (!(error instanceof FilterError)) throw error;
    const advice =
      error instanceof UnknownHostError
        ? "use an address or the name of a machine"
        : `use tcpdump's syntax, such as "tcp port 80"`;
    throw new UsageError(`--capture-filter: ${error.message}; ${advice}`, 2);
  }
}
