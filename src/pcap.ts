/** `meshwire/pcap`: reads and writes pcap and pcapng files. Files are `Uint8Array`s, so this also runs in a browser. */
export { CaptureError } from "./engine/pcap/capture-error.ts";
export type { CapturedFrame, CaptureFile, CaptureInterface, CaptureSecrets } from "./engine/pcap/frame.ts";
export {
  LINKTYPE_ETHERNET,
  LINKTYPE_LINUX_SLL,
  LINKTYPE_LINUX_SLL2,
  LINKTYPE_RAW,
} from "./engine/pcap/link-type.ts";
export { CaptureStream, readCapture } from "./engine/pcap/read-capture.ts";
export {
  type CaptureToWrite,
  type FrameToWrite,
  writePcap,
  writePcapng,
} from "./engine/pcap/write-capture.ts";
export { UsageError } from "./util/errors.ts";
