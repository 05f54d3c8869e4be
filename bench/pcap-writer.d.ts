/** The package has no type declarations. */
declare module "pcap-writer" {
  export function createPcapWriter(
    file: string,
    snapLen: number,
    linkType: number,
  ): {
    /** `timeUs` is in microseconds since 1970. */
    writePacket(frame: Uint8Array, timeUs: number): void;
    close(onClosed?: (file: string) => void): void;
  };
}
