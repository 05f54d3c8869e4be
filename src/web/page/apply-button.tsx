/** The button that runs the commands of a fix or a plan in the lab. */
import type { ComponentChildren, TargetedMouseEvent } from "preact";
import type { FixCommand } from "../../inspect/types.ts";
import { Button } from "./button.tsx";

/** Returns a click handler that ignores the second click of a double click. */
export const once =
  <Click extends MouseEvent>(action: (event: Click) => void) =>
  (event: Click) =>
    void (event.detail < 2 && action(event));

interface ApplyButtonProps {
  readonly commands: readonly FixCommand[];
  readonly onClick: (event: TargetedMouseEvent<HTMLElement>) => void;
  readonly children: ComponentChildren;
}

export function ApplyButton({ commands, onClick, children }: ApplyButtonProps) {
  // The running lab would generate other keys than the copy in which the commands were tried.
  if (commands.some(({ command }) => command.includes("wg genkey")))
    return (
      <p class="hint">To apply these commands, type them with the public keys that your machines print.</p>
    );
  return (
    <Button isPrimary onClick={once(onClick)}>
      {children}
    </Button>
  );
}
