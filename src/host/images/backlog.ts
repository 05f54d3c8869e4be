/** The default listen backlog of real servers (model-labelled). It decides how long a stalled server passes TCP checks. */
import { GO_BACKLOG } from "../socket.ts";

const BACKLOGS: readonly (readonly [program: RegExp, backlog: number])[] = [
  [/^(?:nginx|redis-server|httpd-foreground|apache2-foreground|node)$/, 511],
  [/^postgres$/, 200],
  [/^mysqld$/, 151],
  [/^memcached$/, 1024],
  [/^gunicorn$/, 2048],
];

/** Other programs, such as whoami, get net.core.somaxconn like those written in Go. */
export const backlogOf = (program: string): number =>
  BACKLOGS.find(([pattern]) => pattern.test(program))?.[1] ?? GO_BACKLOG;
