import assert from "node:assert/strict";
import { BinaryLogEnd } from "./position.ts";
import type { Connection, Row } from "../client/client.ts";
import { DatabaseError, type DatabaseErrorKind } from "../client/client_error.ts";
import { settle } from "../../tests/fakes/clock.ts";
import { pause } from "../../lib/real_clock.ts";

const sql = "SHOW BINARY LOG STATUS";
const row = { File: "binlog.000002", Position: 900, Binlog_Do_DB: "shop" };

/** A connection whose results the test supplies. */
class SlowLog {
  readonly answers: PromiseWithResolvers<readonly Row[]>[] = [];
  readonly connection = {
    query: () => {
      const answer = Promise.withResolvers<readonly Row[]>();
      this.answers.push(answer);
      return answer.promise;
    },
  } as unknown as Connection;
  /** The error for the next connection attempt. */
  refusal: Error | null = null;
  /** The newest file and its size; null if the files are inaccessible. */
  written: string | null = "100";
  readonly end = new BinaryLogEnd(
    {
      get: () => {
        return this.refusal ? Promise.reject(this.refusal) : Promise.resolve(this.connection);
      },
    },
    () => this.written ? Promise.resolve(this.written) : Promise.reject(new Error("not allowed")),
  );

  rows(rest: Promise<unknown> = Promise.resolve()): Promise<readonly Row[]> {
    return this.end.rows(sql, rest);
  }

  /** Supplies a query's result once it has been sent. */
  async answer(number: number, answer: readonly Row[] | Error): Promise<void> {
    await settle();
    assert.ok(this.answers.length >= number, "the query was not sent");
    const asked = this.answers[number - 1];
    if (answer instanceof Error) asked?.reject(answer);
    else asked?.resolve(answer);
    await settle();
  }
}

Deno.test("during a large commit a poll succeeds without the binary log position", async () => {
  const log = new SlowLog();
  const first = log.rows();
  await log.answer(1, [row]);
  assert.deepEqual(await first, [row], "the first answer is waited for");

  const late = [{ ...row, File: null, Position: null }];
  assert.deepEqual(await log.rows(), late);
  assert.deepEqual(await log.rows(), late, "the question is not asked a second time");
  assert.equal(log.answers.length, 2);

  // The old query's result is not used for the next poll.
  await log.answer(2, [{ ...row, Position: 901 }]);
  const next = log.rows();
  await log.answer(3, [{ ...row, Position: 902 }]);
  assert.deepEqual(await next, [{ ...row, Position: 902 }]);
});

Deno.test("a server crash during a poll causes no unhandled rejection", async () => {
  const log = new SlowLog();
  const first = log.rows();
  await log.answer(1, [row]);
  await first;
  const rest = Promise.withResolvers<void>();
  const second = log.rows(rest.promise);
  await log.answer(2, new Error("the connection is lost"));
  await pause(5);
  rest.resolve();
  assert.deepEqual(await second, [{ ...row, File: null, Position: null }]);
});

function failure(kind: DatabaseErrorKind): DatabaseError {
  return new DatabaseError("no", { kind, code: "X", errno: 0 });
}

Deno.test("held() changes with the file size and with each result while a query is pending", async () => {
  const log = new SlowLog();
  const first = log.rows();
  await log.answer(1, [row]);
  await first;
  assert.equal(await log.end.blockedToken("/db/binlog"), null, "nothing waits");
  await log.rows();
  const before = await log.end.blockedToken("/db/binlog");
  assert.notEqual(before, null);
  assert.equal(await log.end.blockedToken("/db/binlog"), before);
  log.written = "200";
  const grown = await log.end.blockedToken("/db/binlog");
  assert.notEqual(grown, before);
  await log.answer(2, [row]);
  assert.equal(await log.end.blockedToken("/db/binlog"), null);
  await log.rows();
  assert.notEqual(
    await log.end.blockedToken("/db/binlog"),
    grown,
    "a slow server answered in between",
  );
  log.written = null;
  assert.equal(await log.end.blockedToken("/db/binlog"), null, "nobody can tell");
  await log.answer(3, failure("timeout"));
  log.written = "200";
  assert.notEqual(await log.end.blockedToken("/db/binlog"), null, "it is as late as before");
});

Deno.test("a failed query leaves the position unknown, and the log does not count as blocked", async () => {
  const log = new SlowLog();
  const first = log.rows();
  await log.answer(1, [row]);
  await first;
  const unknown = [{ ...row, File: null, Position: null }];
  log.refusal = failure("sql");
  assert.deepEqual(await log.rows(), unknown, "too many connections");
  assert.equal(await log.end.blockedToken("/db/binlog"), null);
  log.refusal = null;
  const second = log.rows();
  await log.answer(2, failure("lost"));
  assert.deepEqual(await second, unknown, "somebody ended the session");
  assert.equal(await log.end.blockedToken("/db/binlog"), null);
});
