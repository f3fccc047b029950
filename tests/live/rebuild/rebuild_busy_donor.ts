/** MySQL serves one clone at a time, so a rebuild can meet a backup on its donor. */
import assert from "node:assert/strict";
import { findMysqld } from "../../lab/checkout.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import type { ArchivedServer } from "../../lab/archived_server.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { RecoveryLab } from "../recovery/recovery_lab.ts";
import { assertRecovered } from "./rebuild_jobs.ts";

const timeoutMs = 120_000;
const limit = { deadlineMs: timeoutMs };

/** The primary must not have the clone plugin yet. Stops the writers. */
export async function rebuildFromBusyDonor(cluster: Cluster): Promise<void> {
  const { primary: donor, other: replica } = await cluster.roles();
  await using others = new RecoveryLab(await findMysqld());
  const endOtherClone = await suspendClone(donor, await others.server());

  const rebuild = replica.xenon(["mysql", "rebuildme", "--from", donor.id], limit);
  const waited = await waitFor(
    async () => {
      // deno-lint-ignore xenon/no-prose-pattern -- a job reports this wait only in its output
      return (await Deno.readTextFile(replica.logPath)).includes("Waiting for another clone");
    },
  );
  await endOtherClone();
  const result = await rebuild;
  assert.ok(waited && succeeded(result), `${describeResult(result)}\n${result.stdoutTail}`);
  await assertRecovered(cluster);
}

/** Starts a clone and suspends its recipient. Returns the function that ends it. */
async function suspendClone(donor: ClusterNode, recipient: ArchivedServer) {
  const install = "INSTALL PLUGIN clone SONAME 'mysql_clone.so'";
  await using admin = await donor.root();
  const account = ["CREATE USER other IDENTIFIED BY 'other'", "GRANT BACKUP_ADMIN ON *.* TO other"];
  for (const sql of [install, ...account]) await admin.query(sql, limit);
  const { port } = donor.sandbox;
  // The limit makes the clone last long enough to be seen.
  const settings = `clone_max_network_bandwidth = 1, clone_valid_donor_list = '127.0.0.1:${port}'`;
  await recipient.sql(install, `SET GLOBAL ${settings}`);
  const { dataDirectory, pidFile } = recipient.sandbox;
  const failed = assert.rejects(
    recipient.sql(
      `CLONE INSTANCE FROM other@'127.0.0.1':${port} IDENTIFIED BY 'other' DATA DIRECTORY = '${dataDirectory}.clone'`,
    ),
    { kind: /^(lost|timeout)$/ },
  );
  const copying =
    "SELECT 1 FROM performance_schema.clone_progress WHERE STAGE = 'FILE COPY' AND STATE = 'In Progress'";
  await waitFor(async () => (await recipient.sql(copying))[0] ?? null);
  const pid = Number(Deno.readTextFileSync(pidFile));
  Deno.kill(pid, "SIGSTOP");
  return async () => {
    Deno.kill(pid, "SIGKILL");
    await failed;
  };
}
