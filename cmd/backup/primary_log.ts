/** Lets `backup find` read the primary's binary log. It uses a replication account, so it writes nothing. */
import type { Config } from "../../agent/config/config_shape.ts";
import { loadReplicationPasswords } from "../../agent/credentials/secrets.ts";
import { readStored } from "../../agent/features/mysql/server/database.ts";
import { replicationAccount } from "../../mysql/accounts/replication_account.ts";
import { Connection } from "../../mysql/client/client.ts";
import { replicas } from "../../raft/model/quorum.ts";
import { openLocalCluster } from "../calls/connect.ts";
import type { CommandContext } from "../ports.ts";
import { findPrimary } from "../restore/primary.ts";

/** Returns a function that logs in. */
export async function replicationLogin(
  context: CommandContext,
  config: Config,
): Promise<() => Promise<Connection>> {
  const { membership } = (await readStored(config)).durable;
  if (!membership) throw new Error("this host is not in a cluster yet");
  const own = replicas(membership).find(({ id }) => id === config.server.id);
  if (!own) throw new Error("this host is no member with MySQL");
  const passwords = await loadReplicationPasswords(config);
  const { route } = await findPrimary(context, await openLocalCluster(context));
  const server = await route();
  const user = replicationAccount(config.replication.user, own);
  return () => Connection.connect({ ...server, user, password: passwords.inUse, passwords });
}
