import assert from "node:assert/strict";
import { settle } from "../../tests/fakes/clock.ts";
import type { Row } from "../sql/rows.ts";
import { followerWith } from "../../tests/fakes/mysql_server.ts";
import { PendingLoginCheck, waitLonger } from "./slow_logins.ts";
import { hasStep } from "../plans/plan.ts";

const receiverError = "Error connecting to source 'repl@db1:3306'. Message: Lost connection to " +
  "MySQL server at 'waiting for initial communication packet', system error: 110";
const late = { receiver: "connecting", receiverErrorNumber: 2013, receiverError } as const;

Deno.test("a receiver that timed out before the greeting is restarted with a longer timeout", () => {
  const plan = waitLonger(followerWith({ replication: late }));
  assert.ok(plan?.kind === "run" && hasStep(plan, "raiseNetTimeout"));
  assert.deepEqual(plan.statements.map(({ sql }) => sql), [
    "SET GLOBAL replica_net_timeout = 60",
    "STOP REPLICA IO_THREAD FOR CHANNEL ''",
    "START REPLICA IO_THREAD FOR CHANNEL ''",
  ]);
});

Deno.test("logins are counted in the background, and only while no commit completes", async () => {
  const reply = Promise.withResolvers<readonly Row[]>();
  let queries = 0;
  const check = new PendingLoginCheck(() => (queries++, reply.promise), () => false);
  const semiSyncSource = { ...followerWith({}).semiSyncSource, waitSessions: 1 };
  const isDeadlocked = (executed: string) => check.next({ executed, semiSyncSource }).deadlocked;
  assert.deepEqual([["a", "b", "c"].some(isDeadlocked), queries], [false, 0]);
  assert.deepEqual([["c", "c"].some(isDeadlocked), queries], [false, 1]);
  reply.resolve([{ oldest: 0, newest: 0, locked: 1, readers: null }]);
  await settle();
  assert.deepEqual(["c", "d", "d"].map(isDeadlocked), [true, false, false]);
});

/** Whether a slow login is reported after each of these lists of connections that are logging in. */
async function slowLoginsIn(lists: readonly (readonly number[])[]): Promise<readonly boolean[]> {
  const rows = lists.map((ids) => ({ oldest: ids[0] ?? 0, newest: ids.at(-1) ?? 0 }));
  const query = () => Promise.resolve([{ ...rows.shift(), locked: 0, readers: null }]);
  const check = new PendingLoginCheck(query, () => false);
  const semiSyncSource = { ...followerWith({}).semiSyncSource, waitSessions: 1 };
  const poll = async () => {
    const { replicasLoggingIn } = check.next({ executed: "a", semiSyncSource });
    await settle();
    return replicasLoggingIn;
  };
  // The first poll notices the waiting commit, and the second starts the first query.
  await poll();
  await poll();
  const results = [];
  for (const _ of lists) results.push(await poll());
  return results;
}

Deno.test("logins that complete quickly do not explain waiting commits", async () => {
  assert.deepEqual(await slowLoginsIn([[7], [8, 9], [], [12]]), [false, false, false, false]);
});

Deno.test("a login that two queries have found is slow, also among quick ones", async () => {
  assert.deepEqual(await slowLoginsIn([[6, 7], [7, 8], [7], [9]]), [false, true, true, false]);
});

Deno.test("other receiver errors are not attributed to DNS", () => {
  const dead = { ...late, receiverErrorNumber: 2003, receiverError: "Can't connect (111)" };
  const broken = { ...late, receiverError: "Lost connection to MySQL server during query" };
  for (const replication of [{}, dead, broken, { ...late, receiver: "running" } as const]) {
    assert.equal(waitLonger(followerWith({ replication })), null);
  }
  assert.equal(waitLonger(followerWith({ replication: null })), null);
});
