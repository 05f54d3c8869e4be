/** `check --to` starts with the assertions that fail, and advises only on those. */
import { expect, test } from "vitest";
import { PATH_CHECK } from "../../../src/questions/path/check-path.ts";
import { conclusionText, limitsText } from "../../../src/questions/path/text.ts";
import { answer } from "../../../src/questions/question.ts";
import { subjectOfSource } from "../plan/judge.ts";

const SOURCE = `---
segments: { vpc: { subnet: 10.0.0.0/24 }, wan: { subnet: 203.0.113.0/24 } }
machines:
  gw: { vpc: 10.0.0.1, wan: 203.0.113.1, nat: gcp-nat }
  app: { vpc: 10.0.0.10 }
  db: { wan: 203.0.113.9 }
---
~~~console
db$ whoami --port 5432 &
~~~
`;

test.each([
  [{ minIdle: "1m", minConnections: 10 }, null, /^app -> \S+ works, to db:5432\.\n\n/],
  [
    { minIdle: "1h", minRate: 5 },
    ["Send keepalives", "reuse connections"],
    /fails 2 assertions.*\n.*3600s fails\. The idle limit is 1,\d+ s\.\n.*rate 5 fails\. The limit is [\d.]+\/s\.\n\n/,
  ],
  [
    { minConnections: 100, keepsAddress: true },
    ["reuse connections", "avoid SNAT"],
    /\n.*address fails\. The server sees 203\.0\.113\.1\.\n.*100 fails\. The limit is 64\.\n\n/,
  ],
])("the advice for %j is %j", (assertions, expected, start) => {
  const result = answer(PATH_CHECK, subjectOfSource(SOURCE), { from: "app", to: "db:5432", ...assertions });
  expect(conclusionText(result).match(/Send keepalives|reuse connections|avoid SNAT/g)).toEqual(expected);
  expect(limitsText(result)).toMatch(start);
});
