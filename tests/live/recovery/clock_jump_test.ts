/** `restore --time` on a real binary log in which some commit times are a year wrong. */
import assert from "node:assert/strict";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { has } from "../../../mysql/capabilities.ts";
import { versionOf } from "../../../mysql/server/server.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { createTable, inserts, plan, RecoveryLab } from "./recovery_lab.ts";

const yearMs = 365 * 86_400_000;

Deno.test("a time after jumps of the clock restores all rows up to it", async () => {
  await using lab = new RecoveryLab(await findMysqld());
  const [server, repository] = await Promise.all([lab.server(), lab.repository()]);
  await server.sql(...createTable);
  await server.archive(repository);
  await server.backUp(repository);
  const hasCommitTimes = has(await versionOf(lab.mysqld), "commit times in the binary log");
  const start = Math.ceil(Date.now() / 1_000) * 1_000;
  const write = async (rows: number, at: number) => {
    const setTime = hasCommitTimes
      ? `SET original_commit_timestamp = ${at * 1_000}`
      : `SET timestamp = ${at / 1_000}`;
    await server.sql(...inserts(rows).flatMap((insert) => [setTime, insert]));
    await server.archive(repository);
  };
  await write(10, start);
  await write(5, start + yearMs);
  await write(10, start + 2_000);
  await write(5, start - yearMs);
  await write(11, start + 3_000);
  const expected = await tableChecksums(server.sandbox);
  await write(4, start + 5_000);
  await waitFor(() => Date.now() > start + 5_000);
  await using restored = await lab.restore(repository, { kind: "time", at: start + 4_000 });
  assert.deepEqual(await tableChecksums(restored), expected);
  await assert.rejects(plan(repository, { kind: "time", at: start + 1_000 }), /clock jump/);
});
