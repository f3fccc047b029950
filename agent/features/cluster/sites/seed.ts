/**
 * Rebuilds the primary of a future standby from its source, which may have no agent. The copy also gets
 * this cluster's markers (see `raft/sites/seed.ts`) and the agent's accounts. To the other members it then looks like a primary
 * that has loaded a dump.
 */
import { createClone } from "../../../../backup/physical/clone/clone.ts";
import type { CopyMethod, CopyRequest } from "../../../../backup/physical/copy_method.ts";
import { fixedOptions, fixedQuery, readFixed } from "../../../../backup/physical/fixed_settings.ts";
import { packTableList, readTableList } from "../../../../backup/physical/table_list.ts";
import { readInventory } from "../../../../backup/physical/inventory.ts";
import type { ClusterState, Host } from "../../../../backup/job/ports.ts";
import type { RebuildOptions, RebuildRequest } from "../../../../backup/rebuild/checks.ts";
import { completeClone } from "../../../../backup/table_sync/complete_clone.ts";
import { settingsOfHost, startOptions } from "../../../../backup/temporary/server_settings.ts";
import { isolateServer } from "../../../../backup/temporary/isolation.ts";
import { checkMemoryBytes, startOnce } from "../../../../backup/physical/start_once.ts";
import { agentAccount, copyOwnAccount } from "../../../../mysql/accounts/agent_account.ts";
import type { ServerVariables } from "../../../../mysql/server/server_variables.ts";
import { text } from "../../../../mysql/sql/rows.ts";
import { plus } from "../../../schemas/errant_record.ts";
import type { SourceRequest } from "../../../schemas/sites.ts";
import type { AgentContext } from "../../context.ts";
import { dataBytesOf, offerOf } from "../../data/copies/copy_calls.ts";
import { rebuildOptions } from "../../data/rebuild/service.ts";
import { type SourceServer, sourceServer } from "./source.ts";
import { initializeServer, killServerIn } from "../../../../backup/temporary/server.ts";
import { formatLine, lastOf, ofSource, parse } from "../../../../mysql/gtid.ts";
import { versionOf } from "../../../../mysql/server/server.ts";
import { purposeUuid } from "../../../../mysql/sql/empty_transaction.ts";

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
  const offer = () => offerOf(server.query);
  const clone = createClone({
    mysqld: context.location.mysqld,
    ownDirectory: context.config.raft.stateDirectory,
    account: { user: request.user, password: request.password },
    transport: () => Promise.resolve(request.transport),
    offer,
    admit: (_, missing) => {
      const grant = `GRANT ${missing.join(", ")} ON *.*`;
      const account = `"${request.user}" itself, and not a role`;
      return Promise.reject(new Error(`On the source, run ${grant} for ${account}`));
    },
    complete: completeClone,
    variables: host.variables,
  });
  const base = request.erase ? emptyData(context, host) : clone;
  let kept = { gtids: "", accounts: [] as readonly string[] };
  const method: CopyMethod = {
    ...base,
    async check(copy, control) {
      const cluster = context.store.current.durable.membership?.cluster ?? "";
      const executed = parse(await host.executed());
      const seeds = purposeUuid(cluster);
      const gtids = plus(
        formatLine(ofSource(executed, cluster)),
        `${seeds}:1-${lastOf(executed, seeds) + 1n}`,
      );
      kept = { gtids, accounts: await accountStatements(context) };
      return await base.check(copy, control);
    },
    copy: async (copy, control) => ({ ...await base.copy(copy, control), gtids: kept.gtids }),
    prepare: async (copy, { signal }) =>
      void await startOnce({
        ...await onCopy(context, copy, await host.variables()),
        statements: [...request.erase ? ["DROP USER root@localhost"] : [], ...kept.accounts],
        signal,
      }),
  };
  return {
    ...options,
    seeds: true,
    keepOld: options.keepOld || request.replace || request.erase === true,
    methods: [method],
    host: request.erase ? withEmptyDonor(context, host, donor) : {
      ...host,
      cluster: () => asCluster(donor, server),
      dataBytes: () => dataBytesOf(server.scan),
      fixedSettings: async () => readFixed(await server.query(fixedQuery)),
      inventory: () => readInventory(server.scan),
      donorTables: async () => packTableList(await readTableList(server.scan)),
    },
  };
}

/** A copy of nothing: a newly initialized data directory. */
function emptyData(context: AgentContext, host: Host): CopyMethod {
  return {
    name: "clone",
    check: () => Promise.resolve([]),
    async copy(copy, { signal }) {
      const server = await onCopy(context, copy, await host.variables());
      await initializeServer({ ...server, signal });
      return { gtids: null, bytes: 0 };
    },
    abandon: ({ workDirectory }) => killServerIn(workDirectory),
  };
}

/** The old data is kept as a whole, so no transactions are saved. */
function withEmptyDonor({ location }: AgentContext, host: Host, id: string): Host {
  const unknown = () => Promise.resolve(null);
  const cluster = async () => {
    const row = { version: (await versionOf(location.mysqld)).text, executed: "" };
    const donor = { address: { host: "", port: 0 }, query: () => Promise.resolve([row]) };
    return { ...await asCluster(id, donor), leader: null };
  };
  const donorTables = () => Promise.resolve(packTableList([]));
  const unknowns = { dataBytes: unknown, fixedSettings: unknown, inventory: unknown };
  return { ...host, ...unknowns, cluster, donorTables };
}

async function asCluster(
  id: string,
  { address, query }: Pick<SourceServer, "address" | "query">,
): Promise<ClusterState> {
  const [row = {}] = await query("SELECT @@version AS version, @@GLOBAL.gtid_executed AS executed");
  const version = text(row, "version");
  const executed = text(row, "executed");
  const healthy = {
    role: "LEADER",
    alive: true,
    replicates: false,
    secondsBehind: 0,
    backup: "NONE",
  };
  const members = [{ id, status: { ...healthy, mysql: address, version, executed } }];
  return { leader: { id, executed }, member: false, members, voters: [], quorum: 0 };
}

async function accountStatements(
  { query, config, store }: AgentContext,
): Promise<readonly string[]> {
  const users = [config.mysql.admin, agentAccount(store.current.durable.membership?.cluster ?? "")];
  const statements = await Promise.all(users.map((user) => copyOwnAccount(query, user)));
  return statements.flat().map(({ sql }) => sql);
}

/** The options of a temporary server on the copy. */
async function onCopy(
  { location: { mysqld } }: AgentContext,
  copy: CopyRequest,
  variables: ServerVariables,
) {
  const isolation = await isolateServer(variables, { ...copy, sharesKeys: true });
  const options = [
    ...isolation.options,
    ...isolation.keyringOptions,
    ...fixedOptions(null, variables),
    ...startOptions(settingsOfHost(variables)),
  ];
  return { ...copy, dataDirectory: copy.target, mysqld, options, memoryBytes: checkMemoryBytes };
}
