/** A removed member can no longer replicate. */
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";

/** ER_ACCOUNT_HAS_BEEN_LOCKED. */
const lockedAccount = 3118;

/** Waits until the server reconnects and finds its account locked. */
export async function isRefused(node: ClusterNode): Promise<void> {
  const errno = async () => Number((await node.sql("SHOW REPLICA STATUS"))[0]?.["Last_IO_Errno"]);
  await waitFor(
    async () => await errno() === lockedAccount,
    async () => `${node.id} is not refused: error ${await errno()}`,
  );
}
