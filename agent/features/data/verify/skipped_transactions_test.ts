import assert from "node:assert/strict";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { emptySet, parse, subtract } from "../../../../mysql/gtid.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { memberState } from "../../../../tests/fakes/context.ts";
import { followerWith } from "../../../../tests/fakes/mysql_server.ts";
import { Store } from "../../../state/store.ts";
import { SkippedTransactions } from "./skipped_transactions.ts";

const source = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
const skipped = `${source}:6`;
const end = { file: "binlog.000001", position: 900 };
const before = followerWith({ executed: `${source}:1-5`, purged: "" });
const after = followerWith({ executed: `${source}:1-6`, purged: skipped, binlogEnd: end });

/** After a first poll, an operator stops the applier, sets gtid_purged and starts it again. */
async function skippedReplica() {
  const files = { read: () => Promise.resolve(null), writeDurably: () => Promise.resolve() };
  const server = { threads: "1", isRefusing: false };
  const reported: string[] = [];
  const clock = new FakeClock();
  const skips = new SkippedTransactions({
    clock,
    log: { write() {} },
    store: await Store.open(files, "state", { member: "m" }),
    state: memberState,
    administration: {
      errant: {
        applierThreads: () => Promise.resolve(server.threads),
        localCommits: () => Promise.resolve({ gtids: emptySet, end }),
        addedToPurged: (executed) =>
          server.isRefusing
            ? Promise.reject(new Error("Too many connections"))
            : Promise.resolve(subtract(parse(skipped), parse(executed))),
      },
    },
    onSkip: (_, gtids) => Promise.resolve(void reported.push(gtids)),
  });
  const poll = async (facts: ServerFacts) => {
    skips.observe(facts);
    await clock.advance(60_000);
  };
  await poll(before);
  server.threads = "2";
  return { server, poll, reported };
}

Deno.test("a skip between a poll and its evaluation is reported", async () => {
  const { poll, reported } = await skippedReplica();
  await poll({ ...before, binlogEnd: end });
  await poll(after);
  assert.deepEqual(reported, [skipped]);
});

Deno.test("a skip is reported after a failed search", async () => {
  const { server, poll, reported } = await skippedReplica();
  server.isRefusing = true;
  await poll(after);
  assert.deepEqual(reported, []);
  server.isRefusing = false;
  await poll(after);
  assert.deepEqual(reported, [skipped]);
});

Deno.test("a skip is reported after a poll without a log position", async () => {
  const { poll, reported } = await skippedReplica();
  await poll({ ...after, binlogEnd: null });
  await poll(after);
  assert.deepEqual(reported, [skipped]);
});
