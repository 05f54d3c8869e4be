/** The site's button. */

import type { ButtonHTMLAttributes } from "preact";

interface ButtonProps extends ButtonHTMLAttributes<HTMLButtonElement> {
  /** Highlights the action that the user most likely wants. */
  readonly isPrimary?: boolean;
}

export const Button = ({ isPrimary, ...props }: ButtonProps) => (
  <button type="button" class={isPrimary ? "button primary" : "button"} {...props} />
);
