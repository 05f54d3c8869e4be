/** Repeats the requests and faults of a recording in a lab, and describes their outcomes and frames. */
import { readCapture } from "../../../src/engine/pcap/read-capture.ts";
import type { LabHandle } from "../../../src/index.ts";
import { conversationsOfFrames } from "../normalise.ts";
import type { RecordedCase, Recording } from "./recording.ts";

/** Normalised frames by `MACHINE__INTERFACE` or `POD__eth0`. */
export type Frames = Record<string, string[]>;

/** The time between two recorded requests. */
const PAUSE_NS = 1e8;

/**
 * Leaves out what depends on the recording's timing and kernel, which is not Linux 6.1 in two modes: ARP,
 * retransmissions, and the size and scale of windows. Masquerading chooses any port, so only `ports` are kept.
 */
function normalised(frames: readonly Uint8Array[], ports: ReadonlySet<string>): string[] {
  const masked = (line: string) =>
    line
      .replace(/(\.\d+):(\d+)/g, (end, address, port) => (ports.has(port) ? end : `${address}:P`))
      .replace(/(?<=flags=18 seq=)\d+/, "0")
      .replace(/ win=\d+|(?<=,3)=\d+/g, "")
      .replace(/\b(?!ff:)[0-9a-f]{2}(:[0-9a-f]{2}){5}\b/g, "M");
  return (
    conversationsOfFrames(frames)
      .filter(({ key }) => !key.startsWith("arp"))
      // A connection without a SYN or a RST is left over from an earlier request.
      .filter(({ key, lines }) => !key.includes("tcp") || lines.some((line) => / flags=(2|4|20) /.test(line)))
      .map(({ lines }) => [...new Set(lines.map(masked))])
      .sort()
      .flat()
  );
}

function outcomeOf({ stdout, status }: { stdout: string; status: number }): string {
  const found = /(?:Hostname: |host=)(\S+).*(?:RemoteAddr: |from=)([\d.]+)/s.exec(stdout);
  if (found !== null) return `${found[1]} saw ${found[2]}`;
  return { 0: stdout.trim() || "no answer", 7: "refused", 28: "timeout" }[status] ?? `status ${status}`;
}

export class Replay {
  private readonly lab: LabHandle;
  private readonly recording: Recording;
  private readonly netnsOf: (pod: string) => string;
  /** The client's port in the recorded reply. The servers repeat it, so that the payloads are equal. */
  private quotedPort = "";

  /** Starts the recorded server in each pod and client. `netnsOf` names a pod's namespace in the lab. */
  constructor(lab: LabHandle, recording: Recording, netnsOf = (pod: string) => recording.pods[pod].netns) {
    this.lab = lab;
    this.recording = recording;
    this.netnsOf = netnsOf;
    for (const name of [...Object.keys(recording.pods), ...Object.keys(recording.clients)]) this.serve(name);
  }

  /** Runs a request, between the commands of its fault. */
  outcome({ from, run, setup = [], undo = [], stdout }: RecordedCase): string {
    this.quotedPort = /(?:RemoteAddr: |from=)[\d.]+:(\d+)/.exec(stdout)?.[1] ?? "";
    const [machine, netns] = this.placeOf(from);
    this.change(setup);
    const result = this.lab.shell(machine, run, { netns });
    this.change(undo);
    return outcomeOf(result);
  }

  /** Runs a request, and returns its outcome and the frames on the interfaces that were recorded. */
  captured(recorded: RecordedCase): { outcome: string; frames: Frames } {
    this.lab.wait(PAUSE_NS);
    const capture = this.lab.startCapture(`c${this.lab.captures.length}`, {
      promiscuous: false,
      comments: false,
    });
    const outcome = this.outcome(recorded);
    this.lab.wait(1e7);
    capture.stop();
    const frames = this.framesBy(recorded, (point) => {
      const [place, device] = point.split("__");
      const [machine, netns] = this.placeOf(place);
      const file = `${machine}__${this.lab.at(`${machine}/${netns}`).name}__${device}.pcap`;
      if (!capture.files.includes(file)) return [];
      return readCapture(capture.pcap(file), file).frames.map(({ bytes }) => bytes);
    });
    return { outcome, frames };
  }

  recordedFrames(recorded: RecordedCase): Frames {
    return this.framesBy(recorded, (point) =>
      recorded.frames[point].map((text) => Buffer.from(text, "base64")),
    );
  }

  private framesBy({ run, frames }: RecordedCase, read: (point: string) => Uint8Array[]): Frames {
    const { http, udp } = this.recording;
    const ports = new Set(`${run} ${http} ${udp} 80`.match(/\d+/g));
    return Object.fromEntries(Object.keys(frames).map((point) => [point, normalised(read(point), ports)]));
  }

  private placeOf(name: string): [machine: string, netns: string] {
    const pod = this.recording.pods[name];
    return pod === undefined ? [name, "host"] : [pod.node, this.netnsOf(name)];
  }

  private change(commands: NonNullable<RecordedCase["setup"]>): void {
    for (const [machine, command] of commands) {
      const { status, text } = this.lab.shell(machine, command);
      if (status !== 0) throw new Error(`${machine}: ${command}: ${text}`);
    }
  }

  private serve(name: string): void {
    const { pods, clients, http, udp } = this.recording;
    const netns = this.lab.at(this.placeOf(name).join("/"));
    const peer = (address: string) => `${address}:${this.quotedPort}`;
    netns.listenTcp(http).onConnection((socket) =>
      socket.onData((data) => {
        if (data.length === 0) return;
        const size = /size=(\d+)/.exec(Buffer.from(data).toString())?.[1];
        const identity = `Hostname: ${name}\nIP: ${pods[name]?.address ?? clients[name]}\n`;
        const body = size
          ? "x".repeat(Number(size))
          : `${identity}RemoteAddr: ${peer(socket.remote.address)}\n`;
        socket.send(`HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\nConnection: close\r\n\r\n${body}`);
        socket.close();
      }),
    );
    const echo = netns.openUdp({ port: udp });
    echo.onDatagram(({ data, address, port }) =>
      echo.send(`echo host=${name} from=${peer(address)} len=${data.length} data=${Buffer.from(data)}\n`, {
        address,
        port,
      }),
    );
  }
}
