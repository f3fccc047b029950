/**
 * The manual baseline for a rebuild: CLONE INSTANCE into a running empty server, restart it, and
 * configure replication. Timed from CLONE until the new replica has everything that the primary had
 * at that moment.
 *
 * CLONE discards the recipient's data immediately, so this does less than a rebuild.
 */
import { cacheDirectory } from "../tests/lab/checkout.ts";
import type { ClusterNode } from "../sandbox/cluster_node.ts";
import type { Connection } from "../mysql/client/client.ts";
import { DatabaseError } from "../mysql/client/client_error.ts";
import {
  connectAsRoot,
  createSandbox,
  findFreePorts,
  openForWrites,
  removeSandbox,
  type Sandbox,
  startSandbox,
} from "../sandbox/sandbox.ts";
import { executedOver, replicateManually } from "./manual_replica.ts";

const startMs = 600_000;
const cloneMs = 3_600_000;
const statementMs = 10_000;
const goneMs = 60_000;

interface Timed {
  /** Until the new replica has caught up. */
  readonly seconds: number;
  readonly copySeconds: number;
}

export interface ManualRebuildOptions {
  /** Directory for the recipient's temporary files. */
  readonly directory: string;
  readonly donor: ClusterNode;
  readonly leader: ClusterNode;
}

/** Clones the donor into a temporary server, which is started before the timing begins. */
export function rebuildManually(hands: ManualRebuildOptions): Promise<Timed> {
  return withEmptyServer(hands, (receiver) => cloneInto(receiver, hands));
}

/** Runs `work` on a new, writable server of the donor's version. */
export async function withEmptyServer<T>(
  hands: Pick<ManualRebuildOptions, "directory" | "donor">,
  work: (server: Sandbox) => Promise<T>,
): Promise<T> {
  const [port = 0] = findFreePorts(1);
  const receiver = await createSandbox({
    mysqld: hands.donor.sandbox.mysqld,
    directory: `${hands.directory}/by-hand-${crypto.randomUUID()}`,
    cacheDirectory,
    serverId: 99,
    port,
  });
  try {
    await startSandbox(receiver, { deadlineMs: startMs });
    await openForWrites(receiver);
    return await work(receiver);
  } finally {
    await removeSandbox(receiver);
  }
}

async function cloneInto(
  receiver: Sandbox,
  { donor, leader }: ManualRebuildOptions,
): Promise<Timed> {
  const { rootPassword } = donor.sandbox;
  const { server } = receiver;
  const process = await server.identify();
  {
    await using source = await donor.root();
    await loadClone(source);
    await using connection = await connectAsRoot(receiver, statementMs);
    await loadClone(connection);
  }
  const startedAt = performance.now();
  const wanted = await executedOver(leader.root());
  {
    await using connection = await connectAsRoot(receiver, statementMs);
    await clone(connection, donor);
  }
  const copySeconds = (performance.now() - startedAt) / 1_000;
  if (process !== null) await server.waitGone(process, goneMs);
  const copied = { ...receiver, rootPassword };
  await startSandbox(copied, { deadlineMs: startMs });
  await replicateManually(copied, { source: leader.mysql, wanted });
  return { seconds: (performance.now() - startedAt) / 1_000, copySeconds };
}

/** INSTALL PLUGIN requires super_read_only to be off. */
export async function loadClone(connection: Connection): Promise<void> {
  const ask = (sql: string) => connection.query(sql, { deadlineMs: statementMs });
  const [server] = await ask(
    "SELECT @@GLOBAL.super_read_only AS closed, COUNT(*) AS loaded " +
      "FROM information_schema.PLUGINS WHERE PLUGIN_NAME = 'clone'",
  );
  if (Number(server?.["loaded"]) > 0) return;
  await ask("SET GLOBAL super_read_only = OFF");
  await ask("INSTALL PLUGIN clone SONAME 'mysql_clone.so'");
  if (Number(server?.["closed"]) === 1) await ask("SET GLOBAL super_read_only = ON");
}

async function clone(receiver: Connection, donor: ClusterNode): Promise<void> {
  const [host = "", port = ""] = donor.mysql.split(":");
  const donors = `SET GLOBAL clone_valid_donor_list = '${donor.mysql}'`;
  await receiver.query(donors, { deadlineMs: statementMs });
  const sql = `CLONE INSTANCE FROM root@'${host}':${port} ` +
    `IDENTIFIED BY '${donor.sandbox.rootPassword}'`;
  try {
    await receiver.query(sql, { deadlineMs: cloneMs });
  } catch (error) {
    // Without a supervisor, the server exits after the clone (error 3707) and drops the connection.
    if (!(error instanceof DatabaseError) || !(error.errno === 3707 || error.kind === "lost")) {
      throw error;
    }
  }
}
