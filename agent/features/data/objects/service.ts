/** The comparison and copying of objects in one agent: its schedule and its RPC methods. */
import { Periodic } from "../../../../lib/periodic.ts";
import {
  checkStatements,
  defineAccount,
  defineObjects,
} from "../../../../mysql/objects/definitions.ts";
import {
  readExecuted,
  readIdentity,
  readPrimary,
  replicaReader,
  waitFor,
} from "../../../../mysql/objects/read.ts";
import { isReplicated } from "../../../../mysql/objects/kinds.ts";
import { isSameSeries, type Scope } from "../../../../mysql/objects/source.ts";
import type { ObjectWriter } from "../../../../mysql/objects/writer.ts";
import { requireVersion } from "../../../../mysql/version.ts";
import { isLeading } from "../../../../raft/model/state.ts";
import { callEach } from "../../../transport/rpc/calls.ts";
import type { Params } from "../../../schemas/methods.ts";
import { type Identity, readMs } from "../../../schemas/objects.ts";
import { findExtraObjects } from "../../../operations/objects.ts";
import { listed } from "../../../diagnosis/cluster/text.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import { callSlow } from "../../../transport/rpc/slow_calls.ts";
import { type AgentContext, nodeOf } from "../../context.ts";
import { callOrThrow } from "../../peer_calls.ts";
import { type ComparisonOptions, ObjectComparison, type Replica } from "./comparison.ts";
import { ObjectSession } from "./session.ts";

const scheduleEveryMs = 5_000;
const callMs = 15_000;
/** A comparison that nobody has asked for leaves a new primary this long for its clients' logins. */
const reconnectMs = 2_000;

export function openObjects(
  agent: AgentContext,
  writer: ObjectWriter,
  resources: AsyncDisposableStack,
) {
  const { query } = resources.use(new ObjectSession(agent));
  const context = { ...agent, query };
  const { clock, peers, node } = context;
  const comparison = new ObjectComparison({
    ...context,
    replica: () => replicaOf(context),
    openPair: (primary) => openPair(context, primary),
    reportFindings: (source, findings) => node()?.reportFindings(source, findings),
  });
  /** When the present primary was first seen writable. */
  let primarySince: { readonly term: number; readonly at: number } | null = null;
  const isReconnecting = () => primarySince !== null && clock.now() - primarySince.at < reconnectMs;
  const run = () => isReconnecting() ? Promise.resolve() : comparison.runDue();
  resources.use(new Periodic({ clock, run, intervalMs: scheduleEveryMs }).start());
  const methods = serve({
    "objects.identify": () => refusing(() => identify(context)),
    "objects.read": (params) =>
      refusing(() => readPrimary(query, scopeOf(params.primary, params.replica), params)),
    "objects.compare": (params, run) => comparison.follow(params, run),
    "objects.define": ({ kind, keys }) =>
      refusing(async () => ({
        statements: await defineObjects(query, kind, keys),
        executed: await readExecuted(query),
      })),
    "objects.copy": (params) => refusing(() => copy(context, writer, params).then(() => ({}))),
  });
  /** Makes all replicas compare. One that misses the call does so at its next interval. */
  const compareSoon = (): void => {
    const params = { start: "soon", waitMs: 0 } as const;
    const others = membersOf(context).filter((id) => id !== context.self);
    void callEach(peers, others, { method: "objects.compare", params, deadlineMs: callMs });
  };
  const findExtra = () => {
    const member = { id: context.self, leader: node()?.status().leader ?? "" };
    return findExtraObjects(peers, member, (start, waitMs) => comparison.request(start, waitMs));
  };
  /** A promotion in progress would be slowed by the comparison, and would close its connection. */
  const observe = (): void => {
    const state = node()?.state;
    if (state?.role === "follower" && state.leader?.writable) {
      const { term } = state.durable;
      if (primarySince?.term !== term) primarySince = { term, at: clock.now() };
      if (!isReconnecting()) comparison.observe();
    }
    if (state && isLeading(state)) comparison.becamePrimary();
  };
  return { methods, compareSoon, findExtra, observe, differ: () => comparison.differs };
}

function membersOf({ store }: AgentContext): readonly string[] {
  return store.current.durable.membership?.members.map(({ id }) => id) ?? [];
}

function replicaOf({ self, node }: AgentContext): Replica | null {
  const running = node();
  const leader = running?.leader();
  const replication = running?.facts?.replication;
  if (!running || !leader || leader.leader === self || !replication) return null;
  // An interim leader may lack objects of the last primary, with which its successor is to be equal.
  if (running.state.role === "follower" && running.state.leader?.writable === false) return null;
  return { primary: leader.leader, epoch: `${leader.term} ${running.serverProcess?.pid}` };
}

async function identify({ config, query }: AgentContext): Promise<Identity> {
  const { version, account, plugins } = await readIdentity(query);
  const accounts = [account, `${config.mysql.admin}@localhost`, `${config.replication.user}@%`];
  return { version, accounts, plugins };
}

function scopeOf(primary: Identity, replica: Identity): Scope {
  return {
    versions: [requireVersion(primary.version), requireVersion(replica.version)],
    ignoredAccounts: [...primary.accounts, ...replica.accounts],
  };
}

async function openPair(
  context: AgentContext,
  id: string,
): ReturnType<ComparisonOptions["openPair"]> {
  const { peers, query, clock } = context;
  const errorPrefix = `cannot read ${id}: `;
  const call = { method: "objects.identify", params: {}, deadlineMs: readMs } as const;
  const primary = await callOrThrow(peers, id, { ...call, errorPrefix });
  const identities = { primary, replica: await identify(context) };
  const scope = scopeOf(identities.primary, identities.replica);
  const { applier, delaySeconds } = context.node()?.facts?.replication ?? {};
  return {
    sameSeries: isSameSeries(scope),
    replica: replicaReader(query, scope, applier === "running" && delaySeconds === 0),
    async primary(request) {
      const params = { ...request, ...identities };
      const limits = { deadlineMs: callMs, limitMs: readMs, clock };
      const answer = await callSlow(peers, id, { method: "objects.read", params, ...limits });
      if ("ok" in answer) return answer.ok;
      throw new Error(`${errorPrefix}${answer.failed.message}`);
    },
  };
}

/** Creates objects of the primary `from` here. For accounts, the primary itself is called. */
async function copy(
  context: AgentContext,
  writer: ObjectWriter,
  { from, kind, keys }: Params<"objects.copy">,
): Promise<void> {
  if (from !== context.node()?.leader()?.leader) throw new Error(`${from} is not the primary`);
  if (kind === "account") {
    const check = (plugin: string) => requirePlugin(context, plugin);
    for (const key of keys) {
      await writer.writeLogged(await defineAccount(context.query, key, check));
    }
    return;
  }
  const call = { method: "objects.define", params: { kind, keys }, deadlineMs: callMs } as const;
  const { statements, executed } = await callOrThrow(context.peers, from, call);
  // The objects may depend on transactions that are not applied yet, such as a copied account.
  if (isReplicated(kind)) await waitFor(context.query, executed);
  await checkStatements(context.query, statements);
  // A privilege on a missing table must not prevent the other ones.
  await writer.writeUnlogged(statements, { mayFail: kind === "privilege" });
}

/** From MySQL 8.0, every server has this one. */
const builtInPlugin = "caching_sha2_password";

/** Rejects unless all servers that apply the primary's binary log are known to have the plugin. */
async function requirePlugin(context: AgentContext, plugin: string): Promise<void> {
  if (plugin === builtInPlugin) return;
  const { witness, readers = [], standbys = [] } = nodeOf(context).status();
  const ids = membersOf(context).filter((id) => id !== witness);
  const call = { method: "objects.identify", params: {}, deadlineMs: callMs } as const;
  const lacking = (await callEach(context.peers, ids, call))
    .filter((answer) => !("ok" in answer && answer.ok.plugins.includes(plugin)))
    .map(({ id }) => id);
  if (lacking.length > 0) {
    throw new Error(
      `Its plugin ${plugin} is not known to be loaded on ${listed(lacking, "and")}, where the ` +
        "applier would stop: load it there, or give the account another one on the primary, " +
        'with ALTER USER after "SET sql_log_bin = 0"',
    );
  }
  if (readers.length + standbys.length === 0) return;
  throw new Error(
    `Its plugin ${plugin} cannot be checked on the replicas outside the cluster, whose appliers ` +
      "would stop without it",
  );
}
