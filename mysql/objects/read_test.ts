import assert from "node:assert/strict";
import { requireVersion } from "../version.ts";
import { readPrimary } from "./read.ts";

Deno.test("readPrimary waits for owned GTIDs of several UUIDs, which MySQL may not separate", async () => {
  const first = "11111111-1111-1111-1111-111111111111";
  const second = "22222222-2222-2222-2222-222222222222";
  const sent: string[] = [];
  const query = (sql: string) => {
    sent.push(sql);
    const row = { owned: `${first}:5#11${second}:7#12`, late: "0", executed: "" };
    return Promise.resolve(/gtid/i.test(sql) ? [row] : []);
  };
  const version = requireVersion("8.4.2");
  const scope = { versions: [version, version], ignoredAccounts: [] } as const;
  await readPrimary(query, scope, { kind: "schema", buckets: null, after: `${second}:1-7` });
  assert.ok(sent.some((sql) => sql.includes(`WAIT_FOR_EXECUTED_GTID_SET('${second}:7'`)));
});
