/** The statement that postpones XtraBackup's lock, when its connection breaks. */
import assert from "node:assert/strict";
import type { Connection } from "../../../mysql/client/client.ts";
import { DatabaseError, type DatabaseErrorKind } from "../../../mysql/client/client_error.ts";
import { GlobalLock } from "./global_lock.ts";

function errorOf(kind: DatabaseErrorKind): DatabaseError {
  return new DatabaseError(kind, { kind, code: kind, errno: 0 });
}

/** Each login fails as given, or succeeds for null. The first session's statement is interrupted. */
async function outcomeOf(logins: (DatabaseErrorKind | null)[]): Promise<string> {
  const outcome = Promise.withResolvers<string>();
  let statements = 0;
  const query = (sql: string) => {
    if (!sql.startsWith("DO SLEEP")) return Promise.resolve([]);
    if (++statements === 1) return Promise.reject(errorOf("lost"));
    outcome.resolve("the statement runs again");
    return new Promise(() => {});
  };
  const session = { id: 7, query, destroy() {}, async [Symbol.asyncDispose]() {} };
  await using _lock = await GlobalLock.open({
    connect() {
      const kind = logins.shift();
      return kind
        ? Promise.reject(errorOf(kind))
        : Promise.resolve(session as unknown as Connection);
    },
    pauseApplier: null,
    onWait() {},
    onBlock() {},
    isExpected: false,
    giveUp: outcome.resolve,
  });
  return await outcome.promise;
}

Deno.test("a copy ends when its server has exited, also if that first resets a login", async () => {
  assert.equal(await outcomeOf([null, "lost", "refused"]), "its MySQL server has stopped");
});

Deno.test("the lock is postponed again after a login has failed on a busy server", async () => {
  assert.equal(await outcomeOf([null, "timeout", null]), "the statement runs again");
});
