/**
 * Rebuilds the primary of a future standby from its source, which may have no agent. The copy also gets
 * this cluster's GTIDs and the agent's accounts. To the other members it then looks like a primary
 * that has loaded a dump.
 */
import { createClone } from "../../../backup/clone/clone.ts";
import type { CopyMethod, CopyRequest } from "../../../backup/copy_method.ts";
import { fixedOptions, fixedQuery, readFixed } from "../../../backup/fixed_settings.ts";
import { readInventory } from "../../../backup/inventory.ts";
import type { ClusterState } from "../../../backup/ports.ts";
import type { RebuildOptions, RebuildRequest } from "../../../backup/rebuild/checks.ts";
import { settingsOfHost, startOptions } from "../../../backup/server_settings.ts";
import { isolateServer } from "../../../backup/temporary/isolation.ts";
import { startOnce } from "../../../backup/temporary/start_once.ts";
import { agentAccount, copyOwnAccount } from "../../../mysql/accounts/agent_account.ts";
import type { ServerVariables } from "../../../mysql/server/server_variables.ts";
import { text } from "../../../mysql/sql/rows.ts";
import { plus } from "../../base/schemas/errant_record.ts";
import type { SourceRequest } from "../../base/schemas/sites.ts";
import type { AgentContext } from "../context.ts";
import { offerOf } from "../jobs/copy_calls.ts";
import { checkMemoryBytes } from "../jobs/job_kinds.ts";
import { rebuildOptions } from "../jobs/service.ts";
import { type SourceServer, sourceServer } from "./source.ts";

/** `force`, because `planFollow` has decided that the local transactions may be replaced. */
export function seedRequest(from: string): RebuildRequest {
  return { from, method: "clone", force: true, dryRun: false, automatic: false };
}

/** `donor` is the `host:port` of the source's MySQL. */
export function seedOptions(
  context: AgentContext,
  request: SourceRequest,
  donor: string,
): RebuildOptions {
  const options = rebuildOptions(context);
  const { host } = options;
  const server = sourceServer(donor, request);
  const offer = () => offerOf({ ask: server.query });
  const clone = createClone({
    mysqld: context.location.mysqld,
    ownDirectory: context.config.raft.stateDirectory,
    account: { user: request.user, password: request.password },
    transport: request.transport,
    offer,
    admit: () =>
      Promise.reject(new Error(`Grant BACKUP_ADMIN to "${request.user}" directly, without a role`)),
    variables: host.variables,
  });
  let kept = { gtids: "", accounts: [] as readonly string[] };
  const method: CopyMethod = {
    ...clone,
    async check(copy, control) {
      // The new GTID stands for the replacement. Without it, a replica with discarded data may seem current.
      const gtids = plus(await host.executed(), `${context.newUuid()}:1`);
      kept = { gtids, accounts: await accountStatements(context) };
      return await clone.check(copy, control);
    },
    copy: async (copy, control) => ({ ...await clone.copy(copy, control), gtids: kept.gtids }),
    prepare: async (copy, { signal }) =>
      await runOnCopy(context, copy, {
        statements: kept.accounts,
        variables: await host.variables(),
        signal,
      }),
  };
  return {
    ...options,
    seeds: true,
    keepOld: options.keepOld || request.replace,
    methods: [method],
    host: {
      ...host,
      cluster: () => asCluster(donor, server),
      dataBytes: async () => (await offer()).dataBytes,
      fixedSettings: async () => readFixed(await server.query(fixedQuery)),
      inventory: () => readInventory(server.query),
    },
  };
}

async function asCluster(id: string, { address, query }: SourceServer): Promise<ClusterState> {
  const [row = {}] = await query("SELECT @@version AS version, @@GLOBAL.gtid_executed AS executed");
  const [version, executed] = [text(row, "version"), text(row, "executed")];
  const healthy = {
    role: "LEADER",
    alive: true,
    replicates: false,
    secondsBehind: 0,
    backup: "NONE",
  };
  const members = [{ id, seen: { ...healthy, mysql: address, version, executed } }];
  return { leader: { id, executed }, member: false, members, voters: [], quorum: 0 };
}

async function accountStatements(
  { query, config, store }: AgentContext,
): Promise<readonly string[]> {
  const users = [config.mysql.admin, agentAccount(store.current.durable.membership?.cluster ?? "")];
  const statements = await Promise.all(users.map((user) => copyOwnAccount(query, user)));
  return statements.flat().map(({ sql }) => sql);
}

async function runOnCopy(
  { location: { mysqld } }: AgentContext,
  copy: CopyRequest,
  { variables, ...run }: {
    readonly statements: readonly string[];
    readonly variables: ServerVariables;
    readonly signal: AbortSignal;
  },
): Promise<void> {
  const isolation = await isolateServer(variables, { ...copy, sharesKeys: true });
  const options = [
    ...isolation.options,
    ...isolation.keyringOptions,
    ...fixedOptions(null, variables),
    ...startOptions(settingsOfHost(variables)),
  ];
  await startOnce({
    ...copy,
    ...run,
    dataDirectory: copy.target,
    mysqld,
    options,
    memoryBytes: checkMemoryBytes,
  });
}
