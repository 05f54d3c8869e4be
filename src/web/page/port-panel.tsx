/** The table of the ports that a machine can reach. A row sends its packet, and the map then shows the path. */
import { useEffect, useState } from "preact/hooks";
import { Prose, paragraphs } from "../../report/page/prose.tsx";
import type { PortRow, PortTable } from "../messages.ts";
import { once } from "./apply-button.tsx";
import { Button } from "./button.tsx";
import { RemainingCommands } from "./guide.tsx";
import type { LabClient } from "./lab-client.ts";

function Row({ row, onOpen }: { row: PortRow; onOpen: () => void }) {
  return (
    <tr>
      <th scope="row">
        <Button title={`Run ${row.command}`} onClick={once(onOpen)}>
          {row.ports}
        </Button>
      </th>
      <td>
        {row.outcomes.map(({ verdict, at, rule }, i) => (
          <p key={`${verdict} ${at} ${rule}`}>
            {i > 0 && "or "}
            <strong>{verdict}</strong> at <code>{at}</code>
            {rule !== "" && <small>{rule}</small>}
          </p>
        ))}
        {row.note !== "" && (
          <small>
            <Prose text={row.note} />
          </small>
        )}
      </td>
    </tr>
  );
}

export function PortGroups({ ports, onOpen }: { ports: PortTable; onOpen: (row: PortRow) => void }) {
  return (
    <>
      <ul>
        {ports.notes.map((note) => (
          <li key={note}>
            <Prose text={note} />
          </li>
        ))}
      </ul>
      {ports.groups.map(({ heading, summary, rows }) => (
        <table key={heading}>
          <caption>
            <strong>{heading}</strong>
            <small>{summary}</small>
          </caption>
          <tbody>
            {rows.map((row) => (
              <Row key={row.command} row={row} onOpen={() => onOpen(row)} />
            ))}
          </tbody>
        </table>
      ))}
      {paragraphs(ports.coverage ?? [], "hint")}
    </>
  );
}

export function PortPanel({ client }: { client: LabClient }) {
  const { ports, terminals, revision, progress } = client.state;
  const machines = terminals.filter((name) => name !== "lab");
  const [chosen, setChosen] = useState(ports?.from);
  const from = chosen ?? machines[0];
  const isIdle = progress === null;
  useEffect(
    () => void (isIdle && from !== undefined && client.post({ kind: "reach", from })),
    [client, from, isIdle, revision],
  );
  const open = ({ command }: PortRow) => client.post({ kind: "run", commands: [{ machine: from, command }] });
  return (
    <div class="ports">
      <RemainingCommands client={client} />
      <label>
        Connections from{" "}
        <select value={from} onChange={({ currentTarget }) => setChosen(currentTarget.value)}>
          {machines.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
      <p>Select a port to send a packet to it and follow its path.</p>
      {ports !== null && ports.from === from && <PortGroups ports={ports} onOpen={open} />}
    </div>
  );
}
