/** Tests the user and working directory of docker exec and docker run. */
import { expect, test } from "vitest";
import { dockerLab } from "./lab.ts";

const ALPINE_ROOT =
  "uid=0(root) gid=0(root) groups=0(root),1(bin),2(daemon),3(sys),4(adm),6(disk),10(wheel),11(floppy),20(dialout),26(tape),27(video)";

test("--user determines id, whoami, HOME and ps", () => {
  const d = dockerLab({}, { swarm: false, images: "{ shop/backend: { http: 80 } }" });
  const cases: readonly (readonly [string, string])[] = [
    ["docker run --rm alpine id", ALPINE_ROOT],
    ["docker run --rm busybox id", "uid=0(root) gid=0(root) groups=0(root),10(wheel)"],
    [
      "docker run --rm --user 1000 debian sh -c 'id; whoami; echo $HOME'",
      "uid=1000 gid=0(root) groups=0(root)\nwhoami: cannot find name for user ID 1000\n/",
    ],
    [
      "docker run --rm -u www-data:mail debian sh -c 'id; id -un; id -G; echo $HOME'",
      "uid=33(www-data) gid=8(mail) groups=8(mail)\nwww-data\n8\n/var/www",
    ],
    [
      "docker run --rm -u nobody --group-add audio alpine id",
      "uid=65534(nobody) gid=65534(nobody) groups=65534(nobody),18(audio)",
    ],
    [
      "docker run -d --name cc -u 1000:1000 alpine sleep 1000 | wc -l; docker exec cc id -u; docker exec -u 0 cc whoami",
      "1\n1000\nroot",
    ],
    ["docker exec cc ps | awk '{print $2, $4}'", "USER COMMAND\n1000 sleep\n1000 ps"],
    [
      "docker run --rm -u app shop/backend:2 id; docker run -d --name web nginx > id; docker exec -u nginx web id",
      "uid=1000(app) gid=1000(app) groups=1000(app)\nuid=101(nginx) gid=101(nginx) groups=101(nginx)",
    ],
    [
      "docker exec -u nosuch cc id; echo $?",
      "unable to find user nosuch: no matching entries in passwd file\r\n126",
    ],
    [
      "sudo -u www-data id; sudo -u www-data whoami; whoami; getent passwd nobody",
      "uid=33(www-data) gid=33(www-data) groups=33(www-data)\nwww-data\nroot\nnobody:x:65534:65534:nobody:/nonexistent:/usr/sbin/nologin",
    ],
  ];
  for (const [command, lines] of cases) expect(d.m(command).text.trimEnd(), command).toBe(lines);
  expect(d.m("docker run -u nosuch alpine true")).toMatchObject({
    stderr:
      "docker: Error response from daemon: unable to find user nosuch: no matching entries in passwd file.\n",
    status: 125,
  });
});

test("exec --workdir requires an existing directory", () => {
  const d = dockerLab({}, { swarm: false });
  d.m(
    "docker run -d --name cc -w /srv/app alpine sleep 1000; docker exec cc sh -c 'mkdir /data; echo > /data/x'",
  );
  expect(d.text("docker exec cc pwd; docker exec -w /data cc ls; docker exec -w /proc/sys/net cc pwd")).toBe(
    "/srv/app\nx\n/proc/sys/net\n",
  );
  const refused = (dir: string, why: string) => ({
    stdout: `OCI runtime exec failed: exec failed: unable to start container process: chdir to cwd ("${dir}") set in config.json failed: ${why}: unknown\r\n`,
    status: 126,
  });
  expect(d.m("docker exec -w /nope cc ls")).toMatchObject(refused("/nope", "no such file or directory"));
  expect(d.m("docker exec -w /data/x cc ls")).toMatchObject(refused("/data/x", "not a directory"));
  expect(d.m("docker exec -dw /nope cc ls")).toMatchObject({ stdout: "", status: 1 });
  d.m("docker exec -d -w /data -e A=1 -u 7 cc sh -c 'echo $A $(id -u) > here'; sleep 1");
  expect(d.text("docker exec cc cat /data/here")).toBe("1 7\n");
});
