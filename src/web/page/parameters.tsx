/** Selects the values of the lab's parameters. A choice edits the lab file, and repeats the commands so far. */
import type { LabParameter } from "../messages.ts";
import { Button } from "./button.tsx";
import type { LabClient } from "./lab-client.ts";

/** Returns a value as YAML. */
const scalar = (value: string): string => (/^\w[\w./%-]*$/.test(value) ? value : JSON.stringify(value));

export function Parameters({ client, onEdit }: { client: LabClient; onEdit: (text: string) => void }) {
  const { parameters } = client.state;
  const control = (one: LabParameter) =>
    "choices" in one ? (
      one.choices.map(([value, text]) => (
        <Button
          key={value}
          aria-pressed={value === one.value}
          onClick={() => value !== one.value && onEdit(text)}
        >
          {value}
        </Button>
      ))
    ) : (
      <input
        aria-label={one.name}
        size={one.value.length + 2}
        defaultValue={one.value}
        onChange={({ currentTarget: { value } }) => onEdit(one.before + scalar(value.trim()) + one.after)}
      />
    );
  if (parameters.length === 0) return null;
  return (
    <section aria-label="Parameters">
      {/* A choice would overwrite an edit that is not applied. */}
      <fieldset class="parameters" disabled={client.open.isEdited}>
        {parameters.map((one) => (
          <span key={one.name} role="group" aria-label={`Parameter ${one.name}`}>
            {one.name}: {control(one)}
          </span>
        ))}
      </fieldset>
    </section>
  );
}
