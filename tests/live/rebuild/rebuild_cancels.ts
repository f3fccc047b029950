/**
 * Cancels a rebuild in each phase that a real process or lock can hold, so that the cancel hits
 * exactly there. The file moves are too quick for that; backup/rebuild/rebuild_test.ts cancels at
 * every step.
 */
import { overridingAccounts } from "../support/waiting_commits.ts";
import assert from "node:assert/strict";
import type { Cluster, Roles } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { naming } from "../support/reports.ts";
import {
  leftovers,
  pauseCopy,
  submitRebuild,
  uuidOf,
  waitForJob,
  waitForOutput,
  waitForStep,
} from "./rebuild_jobs.ts";

const statementMs = 30_000;

interface Cancel {
  /** Sets up the hold before the job starts; disposing of it releases the hold. */
  readonly hold: (roles: Roles) => Promise<AsyncDisposable>;
  /** Waits until the job reaches the point of the cancel. */
  readonly reach: (roles: Roles, job: number) => Promise<void>;
  /** Defaults to the RPC behind `xenon jobs cancel`, because the command is slow to start. */
  readonly by?: (replica: ClusterNode) => Promise<void>;
  readonly becomes: "asBefore" | "rebuilt";
}

const nothing = () => Promise.resolve({ [Symbol.asyncDispose]: () => Promise.resolve() });

/**
 * The order matters: the first case creates the clone account, which a held donor could not apply.
 */
export const cancels: Readonly<Record<string, Cancel>> = {
  "during the copy": {
    hold: nothing,
    reach: async ({ replica }, job) => {
      await pauseCopy(replica, job);
      await waitForStep(replica, "S9");
      assert.equal((await replica.status())?.role, "LEARNER");
      assert.equal((await replica.status())?.backup.state, "BACKUPING");
    },
    by: cancelByCommand,
    becomes: "asBefore",
  },
  "during the preflight checks, while the donor's agent is frozen": {
    hold: ({ other }) =>
      Promise.resolve({
        [Symbol.asyncDispose]: () => Promise.resolve(other.signalAgent("SIGCONT")),
      }),
    reach: async ({ replica, other }, job) => {
      await waitForOutput(replica, job, /^Donor: /);
      other.signalAgent("SIGSTOP");
    },
    becomes: "asBefore",
  },
  "while the server stops": {
    hold: nothing,
    reach: ({ replica }) => waitForStep(replica, "S4"),
    becomes: "asBefore",
  },
  "while a table lock keeps the donor from catching up": {
    hold: lockTable,
    reach: ({ replica }, job) => waitForOutput(replica, job, /^Waiting for \S+ to apply/),
    becomes: "asBefore",
  },
  "while the new server is frozen during its start": {
    hold: nothing,
    reach: async ({ replica }) => {
      await waitForStep(replica, "S11");
      await waitFor(() => replica.serverProcess(), "the new server is started");
      await replica.signalServer("SIGSTOP");
    },
    becomes: "asBefore",
  },
  "after the agent takes over, while the primary refuses new replicas": {
    hold: lockReplicas,
    reach: ({ replica }) => waitForStep(replica, "S16"),
    becomes: "rebuilt",
  },
};

/** Runs one cancel, and asserts that the cluster is healthy and nothing is left behind. */
export async function cancelOnce(cluster: Cluster, cancel: Cancel): Promise<void> {
  const roles = await cluster.roles();
  const { replica, other } = roles;
  const before = await uuidOf(replica);
  let job = 0;
  {
    await using held = await cancel.hold(roles);
    void held;
    job = await submitRebuild(replica, { from: other.id });
    await cancel.reach(roles, job);
    await (cancel.by ?? cancelByCall)(replica);
  }
  const { job: { state, sentence } } = await waitForJob(replica, job);
  assert.equal(state, "canceled", sentence);
  await cluster.waitHealthy();
  if (cancel.becomes === "asBefore") {
    assert.equal(await uuidOf(replica), before);
    assert.deepEqual(leftovers(replica), []);
  } else {
    assert.match(sentence, naming(`.xenon-old-${job}`, "xenon cluster status"));
    assert.notEqual(await uuidOf(replica), before);
    assert.deepEqual(leftovers(replica), [`.xenon-old-${job}`]);
    Deno.removeSync(`${replica.sandbox.dataDirectory}/.xenon-old-${job}`, { recursive: true });
  }
}

async function cancelByCommand(replica: ClusterNode): Promise<void> {
  await replica.xenonOk("jobs", "cancel");
}

async function cancelByCall(replica: ClusterNode): Promise<void> {
  await replica.call("jobs.cancel", { number: null });
}

/** The donor keeps receiving and acknowledging, but cannot apply. */
async function lockTable({ other }: Roles): Promise<AsyncDisposable> {
  const connection = await other.root();
  await connection.query(`LOCK TABLES ${tableName} READ`, { deadlineMs: statementMs });
  await other.waitForStatus(({ mysql }) => Number(mysql.secondsBehind) > 1);
  return connection;
}

/** Connected replicas stay connected; a new one cannot connect. */
export async function lockReplicas({ primary }: Roles): Promise<AsyncDisposable> {
  const accounts = await overridingAccounts(primary);
  await primary.sql(`CREATE USER ${accounts} ACCOUNT LOCK`);
  return { [Symbol.asyncDispose]: async () => void await primary.sql(`DROP USER ${accounts}`) };
}
