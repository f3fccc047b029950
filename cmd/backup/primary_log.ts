/** Lets `backup find` and `undo` read binary logs. It uses a replication account, so it writes nothing. */
import type { Config } from "../../agent/config/config_shape.ts";
import { loadReplicationPasswords } from "../../agent/credentials/secrets.ts";
import { readStored } from "../../agent/features/mysql/server/database.ts";
import { checkOf, preventing } from "../../agent/diagnosis/registry/checks.ts";
import type { StatusResult } from "../../agent/diagnosis/cluster/gather.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import type { Member } from "../../backup/archive/member_logs.ts";
import { replicationAccount } from "../../mysql/accounts/replication_account.ts";
import { Connection } from "../../mysql/client/client.ts";
import { replicas } from "../../raft/model/quorum.ts";
import { openLocalCluster, queryDeadlineMs } from "../calls/connect.ts";
import type { CommandContext } from "../ports.ts";
import { findPrimary } from "../restore/primary.ts";

/** `connect` logs in to the primary. The other members are not contacted before their own login. */
export async function replicationLogin(
  context: CommandContext,
  config: Config,
): Promise<{ readonly connect: Member["connect"]; readonly others: readonly Member[] }> {
  const { membership } = (await readStored(config)).durable;
  if (!membership) throw new Error("this host is not in a cluster yet");
  const own = replicas(membership).find(({ id }) => id === config.server.id);
  if (!own) throw new Error("this host is no member with MySQL");
  const passwords = await loadReplicationPasswords(config);
  const { primary, nodes, route } = await findPrimary(context, await openLocalCluster(context));
  const user = replicationAccount(config.replication.user, own);
  const login = (find: () => ReturnType<typeof route>) => {
    let server: ReturnType<typeof route> | undefined;
    return async () =>
      Connection.connect({
        ...await (server ??= find()),
        user,
        password: passwords.inUse,
        passwords,
      });
  };
  const others = nodes
    .filter((node) =>
      node.id !== primary.id && replicas(membership).some(({ id }) => id === node.id)
    )
    .map((node) => ({
      id: node.id,
      connect: login(() => route(usableStatus(node), queryDeadlineMs(context))),
    }));
  return { connect: login(route), others };
}

/** A member whose rows differ has logged other old values than the primary. */
function usableStatus(node: StatusResult): NodeStatus {
  if ("failed" in node) throw new Error("its agent does not respond");
  if (node.ok.mysql.state !== "ALIVE") throw new Error("its MySQL does not respond");
  const differs = node.ok.warnings.filter(preventing("reads"))
    .find(({ name }) => checkOf(name)?.rows === "different");
  if (differs) throw new Error(`its rows may differ: ${differs.name}`);
  return node.ok;
}
