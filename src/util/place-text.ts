/** The one way to write a place. `--from` and the matchers read the same form. */

/** Returns `MACHINE`, or `MACHINE/NETNS` outside the initial namespace. */
export const placeText = ({
  machine,
  netns = "host",
}: {
  readonly machine: string;
  readonly netns?: string | undefined;
}): string => (netns === "host" ? machine : `${machine}/${netns}`);
