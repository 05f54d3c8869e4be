/**
 * A file that a command has written needs execute permission to run. Files from the lab file are always
 * executable.
 */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

test("a script needs chmod +x to run by its path", () => {
  const lab = createLab({
    source:
      "---\nsegments:\n  lan: { subnet: 10.0.0.0/24 }\nmachines:\n  m: { lan: 10.0.0.1 }\n---\n```sh own.sh\necho own\n```\n",
  });
  lab.shell("m", "sleep 1; echo 'echo ran $1' > s.sh");
  expect(lab.shell("m", "./s.sh")).toMatchObject({
    status: 126,
    stderr: "bash: ./s.sh: Permission denied\n",
  });
  expect(lab.shell("m", "bash s.sh a; chmod +x s.sh; ./s.sh b; ./own.sh").stdout).toBe("ran a\nran b\nown\n");
  expect(lab.shell("m", "rm s.sh; echo true > s.sh; ./s.sh").status).toBe(126);
});

test("tar records the name of a file's group", () => {
  const lab = createLab({
    source: "---\nsegments:\n  lan: { subnet: 10.0.0.0/24 }\nmachines:\n  m: { lan: 10.0.0.1 }\n---\n",
  });
  lab.shell("m", "echo wheel:x:0: > /etc/group; touch f; tar -cf a.tar f");
  expect(lab.shell("m", "tar -tvf a.tar").stdout).toContain(" root/wheel ");
});
