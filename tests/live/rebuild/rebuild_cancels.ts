/**
 * Cancels a rebuild in each phase that a real process or lock can hold, so that the cancel hits
 * exactly there. The file moves are too quick for that; backup/rebuild/rebuild_test.ts cancels at
 * every step.
 */
import assert from "node:assert/strict";
import { poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { tableName } from "../../../lab/workload.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { leftovers, patienceMs, type RebuildLab, uuidOf } from "./rebuild_lab.ts";

const statementMs = 30_000;

interface Cast {
  readonly leader: LabNode;
  readonly joiner: LabNode;
  readonly other: LabNode;
}

interface Cancel {
  /** Sets up the hold before the job starts; disposing of it releases the hold. */
  readonly hold: (cast: Cast) => Promise<AsyncDisposable>;
  /** Waits until the job reaches the point of the cancel. */
  readonly reach: (ward: RebuildLab, cast: Cast, job: number) => Promise<void>;
  /** Defaults to the RPC behind `xenon jobs cancel`, because the command is slow to start. */
  readonly by?: (ward: RebuildLab, joiner: LabNode) => Promise<void>;
  readonly becomes: "asBefore" | "rebuilt";
}

const nothing = () => Promise.resolve({ [Symbol.asyncDispose]: () => Promise.resolve() });

/**
 * The order matters: the first case creates the clone account, which a held donor could not apply.
 */
export const cancels: Readonly<Record<string, Cancel>> = {
  "during the copy": {
    hold: nothing,
    reach: async (ward, { joiner }, job) => {
      await ward.holdCopy(joiner, job);
      await ward.reached(joiner, "S9");
      assert.equal((await joiner.status())?.role, "LEARNER");
      assert.equal((await joiner.status())?.backup.state, "BACKUPING");
    },
    by: cancelByCommand,
    becomes: "asBefore",
  },
  "during the preflight checks, while the donor's agent is frozen": {
    hold: ({ other }) =>
      Promise.resolve({
        [Symbol.asyncDispose]: () => Promise.resolve(other.signalAgent("SIGCONT")),
      }),
    reach: async (ward, { joiner, other }, job) => {
      await ward.said(joiner, job, /^Donor: /);
      other.signalAgent("SIGSTOP");
    },
    becomes: "asBefore",
  },
  "while the server stops": {
    hold: lockTable,
    reach: (ward, { joiner }) => ward.reached(joiner, "S4"),
    becomes: "asBefore",
  },
  "while a table lock keeps the donor from catching up": {
    hold: lockTable,
    reach: (ward, { joiner }, job) => ward.said(joiner, job, /^Stopped MySQL/),
    becomes: "asBefore",
  },
  "while the new server is frozen during its start": {
    hold: nothing,
    reach: async (ward, { joiner }) => {
      await ward.reached(joiner, "S11");
      const started = await poll(patienceMs, () => joiner.serverProcess());
      assert.ok(started, "the new server is started");
      await joiner.signalServer("SIGSTOP");
    },
    becomes: "asBefore",
  },
  "after the agent takes over, while the primary refuses new replicas": {
    hold: lockReplicas,
    reach: (ward, { joiner }) => ward.reached(joiner, "S16"),
    becomes: "rebuilt",
  },
};

/** Runs one cancel, and asserts that the cluster is healthy and nothing is left behind. */
export async function cancelOnce(ward: RebuildLab, cancel: Cancel): Promise<void> {
  const cast = await ward.cast();
  const { joiner, other } = cast;
  const before = await uuidOf(joiner);
  let job = 0;
  {
    await using held = await cancel.hold(cast);
    void held;
    job = await ward.begin(joiner, { from: other.id });
    await cancel.reach(ward, cast, job);
    await (cancel.by ?? cancelByCall)(ward, joiner);
  }
  const { job: { state, sentence } } = await ward.ended(joiner, job);
  assert.equal(state, "canceled", sentence);
  await ward.whole();
  if (cancel.becomes === "asBefore") {
    assert.equal(await uuidOf(joiner), before);
    assert.deepEqual(leftovers(joiner), []);
  } else {
    assert.match(sentence, /not rolled back, because the new server .*; the old data is kept in /);
    assert.notEqual(await uuidOf(joiner), before);
    assert.deepEqual(leftovers(joiner), [`.xenon-old-${job}`]);
    Deno.removeSync(`${joiner.sandbox.dataDirectory}/.xenon-old-${job}`, { recursive: true });
  }
}

async function cancelByCommand({ lab }: RebuildLab, joiner: LabNode): Promise<void> {
  const result = await lab.xenon(joiner, ["jobs", "cancel"]);
  assert.ok(succeeded(result), describeResult(result));
}

async function cancelByCall(ward: RebuildLab, joiner: LabNode): Promise<void> {
  await ward.call(joiner, "jobs.cancel", { number: null });
}

/** The donor keeps receiving and acknowledging, but cannot apply. */
async function lockTable({ other }: Cast): Promise<AsyncDisposable> {
  const connection = await other.root(statementMs);
  await connection.query(`LOCK TABLES ${tableName} READ`, { deadlineMs: statementMs });
  return connection;
}

/** Connected replicas stay connected; a new one cannot connect. */
export async function lockReplicas({ leader }: Cast): Promise<AsyncDisposable> {
  const turn = async (word: "LOCK" | "UNLOCK") => {
    await using connection = await leader.root(statementMs);
    const sql = "SELECT CONCAT(QUOTE(User), '@', QUOTE(Host)) AS account FROM mysql.user " +
      "WHERE Repl_slave_priv = 'Y' AND User <> 'root'";
    for (const { account } of await connection.query(sql, { deadlineMs: statementMs })) {
      const change = `ALTER USER ${account} ACCOUNT ${word}`;
      await connection.query(change, { deadlineMs: statementMs });
    }
  };
  await turn("LOCK");
  return { [Symbol.asyncDispose]: () => turn("UNLOCK") };
}
