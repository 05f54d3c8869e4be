/**
 * The lab files in this directory reproduce three dual-stack swarms of Docker 28. Their seeds give the random
 * addresses as many digits as the recorded ones, because responses quote them.
 */
import { testRecordings } from "../lab-file-tests.ts";
import { maskIp6 } from "../normalise.ts";

/** The parts of each command's output that are compared. Counters and interface numbers depend on earlier swarms. */
const PARTS: Record<string, RegExp> = {
  "ip6tables-save -c": /^:FORWARD DROP|^:DOCKER\S*|-A .*/gm,
  "ip -d addr": /inet6 \S+ scope \w+/g,
  "ip route show table all": /^.*::.*/gm,
  "bridge -d fdb": /^.* dst \S+/gm,
  "ip xfrm policy": /src .*\S/g,
};

function read(command: string, text: string): string[] {
  const parts =
    maskIp6(text)
      .replace(/veth[\da-f]{7}/g, "<veth>")
      .match(PARTS[command]) ?? [];
  return command.startsWith("ip6tables") ? [...parts] : parts.toSorted();
}

testRecordings(import.meta.dirname, { commands: Object.keys(PARTS), read }, true);
