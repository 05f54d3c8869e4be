/** Names a command line in captures. People share captures, and arguments can be secrets, so it omits them. */

/** The first words of these programs are subcommands or the names of objects. */
const WITH_SUBCOMMANDS = /^(?:docker|kubectl|systemctl|ip|tc|nft|wg|ufw)(?: +[a-z][\w.-]*(?=\s|$)){1,2}/;
const PROGRAM = /^[\w./-]+(?=[\s;]|$)/;

/** Returns the program and its subcommands, such as `docker service update ...`. */
export function commandLabel(command: string): string {
  const text = command.trim().replace(/^sudo +(?!-)/, "");
  const start = (WITH_SUBCOMMANDS.exec(text) ?? PROGRAM.exec(text))?.[0] ?? "";
  return start === text ? text : `${start} ...`.trimStart();
}
