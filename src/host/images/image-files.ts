/**
 * The files of an image: the user accounts of its distribution and any other files that it is known to
 * contain.
 */

import { groupLines } from "../../engine/libxtables/users.ts";
import { DEBIAN_ACCOUNTS, GROUP, PASSWD, withUser } from "../fs/accounts.ts";
import { IMAGE_DIRECTORIES } from "../fs/directories.ts";
import type { ImageSpec } from "./image-spec.ts";

type Files = ReadonlyMap<string, string>;

const systemLines = (table: string): string =>
  table
    .trim()
    .split(/\s+/)
    .map((entry) => entry.split(":"))
    .map(([name, uid, gid, home]) => `${name}:x:${uid}:${gid}:${name}:${home}:/sbin/nologin\n`)
    .join("");

/** Accounts of Alpine (alpine-baselayout), where root has supplementary groups. */
const ALPINE: Files = new Map([
  [
    PASSWD,
    `root:x:0:0:root:/root:/bin/sh\n${systemLines(`
bin:1:1:/bin daemon:2:2:/sbin lp:4:7:/var/spool/lpd mail:8:12:/var/mail news:9:13:/usr/lib/news uucp:10:14:/var/spool/uucppublic
cron:16:16:/var/spool/cron ftp:21:21:/var/lib/ftp sshd:22:22:/dev/null games:35:35:/usr/games ntp:123:123:/var/empty
guest:405:100:/dev/null nobody:65534:65534:/`)}`,
  ],
  [
    GROUP,
    groupLines(`
root:0:root bin:1:root,bin,daemon daemon:2:root,bin,daemon sys:3:root,bin adm:4:root,daemon tty:5 disk:6:root lp:7:lp kmem:9
wheel:10:root floppy:11:root mail:12:mail news:13:news uucp:14:uucp cron:16:cron audio:18 cdrom:19 dialout:20:root ftp:21 sshd:22
input:23 tape:26:root video:27:root netdev:28 kvm:34:kvm games:35 shadow:42 www-data:82 users:100:games ntp:123 utmp:406 ping:999
nogroup:65533 nobody:65534`),
  ],
]);

/** Accounts of the `busybox` image, which is built with Buildroot. */
export const BUSYBOX_ACCOUNTS: Files = new Map([
  [
    PASSWD,
    `root:x:0:0:root:/root:/bin/sh\n${systemLines(`
daemon:1:1:/usr/sbin bin:2:2:/bin sys:3:3:/dev mail:8:8:/var/spool/mail www-data:33:33:/var/www operator:37:37:/var
nobody:65534:65534:/home`)}`,
  ],
  [
    GROUP,
    groupLines(`
root:0 daemon:1 bin:2 sys:3 adm:4 tty:5 disk:6 lp:7 mail:8 kmem:9 wheel:10:root cdrom:11 dialout:18 floppy:19 video:28 audio:29
tape:32 www-data:33 operator:37 utmp:43 plugdev:46 staff:50 lock:54 netdev:82 users:100 nobody:65534`),
  ],
]);

/** Returns the directories that exist in an image even if they are empty. */
export const imageDirectories = ({ files, busybox }: ImageSpec): ReadonlySet<string> =>
  IMAGE_DIRECTORIES[files === BUSYBOX_ACCOUNTS ? "busybox" : busybox ? "alpine" : "debian"];

/** Holds the version from the tag of a Traefik image, in place of the program. */
export const TRAEFIK_VERSION_FILE = "/etc/traefik-version";
/** Likewise for an HAProxy image. It is `latest` if the tag has no number. */
export const HAPROXY_VERSION_FILE = "/etc/haproxy-version";

/** Returns the files of an image by absolute path. */
export function imageFiles(spec: ImageSpec): Files {
  const files = new Map([...(spec.busybox ? ALPINE : DEBIAN_ACCOUNTS), ...(spec.files ?? [])]);
  const [name, id] = spec.user?.split(":") ?? [];
  return name === undefined ? files : new Map([...files, ...withUser(files, name, Number(id))]);
}
