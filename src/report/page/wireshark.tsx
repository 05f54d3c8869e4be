/** Shows the pcapng file and the Wireshark display filter that selects the frames of a connection. */
import type { Connection } from "../model.ts";
import type { CaptureView } from "./view.ts";

/** Returns a filter such as `frame.number in {3, 5..9}`. */
function displayFilter(field: string, numbers: readonly number[]): string {
  const ranges: [number, number][] = [];
  for (const number of [...numbers].sort((a, b) => a - b)) {
    const last = ranges.at(-1);
    if (last !== undefined && number <= last[1] + 1) last[1] = number;
    else ranges.push([number, number]);
  }
  return `${field} in {${ranges.map(([from, to]) => (from === to ? from : `${from}..${to}`)).join(", ")}}`;
}

export function WiresharkLine({ view, connection }: { view: CaptureView; connection: Connection }) {
  const { frames, pcapng, isReal } = view.data;
  const packets = new Set(connection.packets);
  const numbers = frames.number.filter((number, i) => number > 0 && packets.has(frames.packet[i]));
  if (pcapng === null)
    return <p>These frames are outside the captures of the lab file, so no pcapng file contains them.</p>;
  if (numbers.length === 0) return <p>No interface captured a frame of this connection.</p>;
  // A lab's file can lack filtered frames, and have inserted handshakes, so only its packet IDs are reliable.
  const ids = connection.packets.flatMap((packet) => view.data.packets[packet].id ?? []);
  const filter =
    ids.length === 0 ? displayFilter("frame.number", numbers) : displayFilter("frame.packet_id", ids);
  const howToWrite = isReal
    ? "run meshwire stitch with --pcapng all.pcapng"
    : "use meshwire run with --captures and the same seed";
  return (
    <p class="wireshark">
      {pcapng === "" ? (
        `To view these frames in Wireshark, ${howToWrite}, open all.pcapng and apply the display filter `
      ) : (
        <>
          In Wireshark, open <a href={pcapng}>{pcapng}</a> and apply the display filter{" "}
        </>
      )}
      <code>{filter}</code>{" "}
      <button type="button" onClick={() => navigator.clipboard?.writeText(filter)}>
        Copy
      </button>
    </p>
  );
}
