/**
 * Returns the attributes that make an SVG element a button for the mouse, the keyboard and screen readers.
 */
export function buttonProps(action: () => void) {
  return {
    role: "button",
    tabindex: 0,
    onClick: action,
    onKeyDown: (event: KeyboardEvent) => {
      if (event.key !== "Enter" && event.key !== " ") return;
      event.preventDefault();
      action();
    },
  } as const;
}
