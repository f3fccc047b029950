/** `xenon cluster promote` on the primaries of both sites. `raft/promotion.ts` explains the order. */
import { randomBytes } from "node:crypto";
import { wait } from "../../../lib/clock.ts";
import { messageOf } from "../../../lib/text.ts";
import { formatLine, parse } from "../../../mysql/gtid.ts";
import {
  eventsQuery,
  newestNote,
  notesQuery,
  readEvents,
  restoreEvents,
} from "../../../mysql/plans/events.ts";
import { dialectOf } from "../../../mysql/sql/dialect.ts";
import { quoteString } from "../../../mysql/sql/quote.ts";
import { flag, type Query, text } from "../../../mysql/sql/rows.ts";
import { readVersion } from "../../../mysql/version.ts";
import { demotionOf } from "../../../raft/promotion.ts";
import { formatDuration } from "../../../raft/reason_messages.ts";
import type { Upstream } from "../../../raft/standby.ts";
import { hashToken, tokenPrefix } from "../../base/schemas/auth.ts";
import { minus } from "../../base/schemas/errant_record.ts";
import type { Params, Result } from "../../base/schemas/methods.ts";
import type { SiteAccess } from "../../base/schemas/sites.ts";
import type { NodeStatus } from "../../base/schemas/status.ts";
import { timeOf } from "../cluster/text.ts";
import { isPrimary, primaryState, type SiteContext } from "./context.ts";
import { missingTables } from "./missing_tables.ts";
import { sitePeers } from "./site_peers.ts";
import { call, findLeader, readMs, sourceServer } from "./source.ts";

type Promoted = Result<"site.promote">;

interface Promotion extends ReturnType<typeof primaryState> {
  readonly context: SiteContext;
  readonly upstream: Upstream;
  readonly dryRun: boolean;
}

/** The upstream's writes are stopped only if this cluster is at most this far behind. */
const catchUpSeconds = 2;
const pollMs = 100;

export async function promote(
  context: SiteContext,
  { force, dryRun }: Params<"site.promote">,
): Promise<Promoted> {
  const state = primaryState(context);
  const { upstream, readOnly, replacedBy } = state.record ?? {};
  if (upstream === undefined) {
    if (replacedBy !== undefined) {
      throw new Error(
        `cluster ${replacedBy} has taken over the writes: run "xenon cluster follow" first`,
      );
    }
    if (readOnly) {
      throw new Error(
        'this cluster is not a standby; "xenon cluster read-write" makes it writable',
      );
    }
    return { done: true, messages: ["This cluster is writable already; nothing was changed"] };
  }
  const promotion = { ...state, context, upstream, dryRun };
  const channel = state.standby.status().upstream?.channel;
  if (channel?.state === "failed" && !force) {
    throw new Error(`replication from the upstream is interrupted: ${channel.error}`);
  }
  const lossless = upstream.cluster === null ? promoteFromServer : switchSites;
  const result = await (force ? promoteByForce : lossless)(promotion);
  if (!result.done) return result;
  const warnings = await eventWarnings(context.query).catch((
    error,
  ) => [`warning: cannot check the scheduled events: ${messageOf(error)}`]);
  return { ...result, messages: [...result.messages, ...warnings] };
}

/** MySQL disables replicated events, and a plain server does not record which ones were enabled. */
async function eventWarnings(query: Query): Promise<readonly string[]> {
  const notes = notesQuery(await readVersion(query));
  const note = notes === null ? null : newestNote(await query(notes));
  return restoreEvents(readEvents(await query(eventsQuery)), note).unknown.map((name) =>
    `warning: replication disabled the scheduled event ${name}: enable it with ALTER EVENT if it should run`
  );
}

async function promoteFromServer(promotion: Promotion): Promise<Promoted> {
  const { context, upstream, standby, version, dryRun } = promotion;
  const [address = ""] = upstream.addresses;
  const { query } = sourceServer(address, { ...upstream, ...standby.secrets(upstream) });
  const channels = await query(dialectOf(await readVersion(query)).showReplicaStatus);
  if (channels.some((row) => (row["Replica_SQL_Running"] ?? row["Slave_SQL_Running"]) === "Yes")) {
    throw new Error(
      `${address} is a replica: stop the writes on its source, let it catch up, and stop its replication`,
    );
  }
  const [flags = {}] = await query(
    "SELECT @@GLOBAL.read_only AS clients, @@GLOBAL.super_read_only AS everyone",
  );
  const writable =
    `${address} is writable: set super_read_only = ON there, also for its next start`;
  if (!flag(flags, "clients") && !dryRun) throw new Error(writable);
  const executed = async () =>
    text((await query("SELECT @@GLOBAL.gtid_executed AS gtids"))[0] ?? {}, "gtids");
  const until = await executed();
  const waiting = { done: false, messages: [`Applying the last transactions of ${address}`] };
  if (!await catchesUp(context, until)) return waiting;
  await refuseIncomplete(promotion, query);
  if (!flag(flags, "clients")) throw new Error(`the other checks passed, but ${writable}`);
  const messages = flag(flags, "everyone")
    ? []
    : [`warning: without super_read_only, administrators can still write to ${address}`];
  if (dryRun) {
    return {
      done: true,
      messages: [`Would stop following ${address}, and accept writes`, ...messages],
    };
  }
  // read_only alone does not stop all accounts.
  if (minus(await executed(), until) !== "") return waiting;
  if (!(await standby.detach({ until, writable: true }, version)).done) return waiting;
  return {
    done: true,
    messages: [
      `Promoted: ${context.self} is writable and has every transaction of ${address}`,
      ...messages,
    ],
  };
}

async function switchSites(promotion: Promotion): Promise<Promoted> {
  const { context, upstream, standby, cluster, version, dryRun } = promotion;
  const { site, password } = standby.secrets(upstream);
  using peers = sitePeers(site);
  const leader = await findLeader(peers, upstream.addresses);
  if (
    demotionOf(leader.upstream, { cluster, forced: false }, leader.readOnly?.replacedBy) ===
      "refuse"
  ) {
    throw new Error(followsAnother);
  }
  const other = `cluster ${upstream.cluster}`;
  const applying = {
    done: false,
    messages: [`Both sites are read-only; applying the last transactions of ${other}`],
  };
  if (!await catchesUp(context, leader.mysql.executed)) {
    return leader.upstream
      ? applying
      : { done: false, messages: [`Waiting to catch up with ${other}, which is unchanged`] };
  }
  await refuseIncomplete(
    promotion,
    sourceServer(leader.mysql.endpoint, { ...upstream, password }).query,
  );
  const [own = {}] = await context.query("SELECT @@GLOBAL.gtid_purged AS purged");
  const skip = minus(text(own, "purged"), leader.mysql.executed);
  const skipped = skip === ""
    ? []
    : [`The old site records this cluster's own purged transactions as empty ones: ${skip}`];
  if (dryRun) {
    return {
      done: true,
      messages: [`Would make ${other} a standby, and accept writes`, ...skipped],
    };
  }
  const tokenName = `site-${upstream.cluster}-${randomBytes(4).toString("hex")}`;
  const follow = {
    addresses: promotion.members,
    user: upstream.user,
    transport: upstream.transport,
    password,
    site: JSON.stringify(await admitSite(context, tokenName)),
    skip,
  };
  const { executed: until } = await call(peers, leader.id, {
    method: "site.demote",
    params: { cluster, follow },
  });
  if (!(await standby.detach({ until, writable: true }, version)).done) return applying;
  const unrevoked = await revokeEarlier(context, tokenName).then(
    () => [],
    (error) => [`warning: earlier site tokens remain valid: ${messageOf(error)}`],
  );
  const problem = await channelProblem(context, () => findLeader(peers, [leader.id])).catch(
    messageOf,
  );
  return {
    done: true,
    messages: [
      `Promoted: ${context.self} is writable and has every transaction of ${other}`,
      problem === null
        ? "The old site is a read-only standby of this one"
        : `warning: the old site is read-only, but does not replicate yet: ${problem}`,
      ...skipped,
      ...unrevoked,
    ],
  };
}

async function catchesUp({ query }: SiteContext, gtids: string): Promise<boolean> {
  const sql = `SELECT WAIT_FOR_EXECUTED_GTID_SET(${quoteString(gtids)}, ${catchUpSeconds}) AS late`;
  const [row = {}] = await query(sql, catchUpSeconds * 1_000 + readMs);
  return !flag(row, "late");
}

/** Reading every table would lengthen the downtime, so only a dry run does. */
async function refuseIncomplete({ context, dryRun }: Promotion, source: Query): Promise<void> {
  const missing = await missingTables(context.query, source, { readRows: dryRun });
  if (missing === null) return;
  throw new Error(
    `${missing}. Unless that is new, seed it again, or stop the source's writes and accept that with --force`,
  );
}

/** Only after a promotion: until then, the other site needs its old token to take the writes back. */
async function revokeEarlier({ peers, self }: SiteContext, current: string): Promise<void> {
  const prefix = current.slice(0, current.lastIndexOf("-"));
  const { tokens } = await call(peers, self, { method: "token.list", params: {} });
  for (const { name, state } of tokens) {
    if (name === current || state !== "active" || !name.startsWith(prefix)) continue;
    await call(peers, self, { method: "token.revoke", params: { name } });
  }
}

/** Creates the token with which the old site calls this one. */
async function admitSite(
  { peers, self, config, files }: SiteContext,
  name: string,
): Promise<SiteAccess> {
  const token = tokenPrefix + randomBytes(32).toString("hex");
  const params = { name, role: "site", hash: hashToken(token), forMs: null } as const;
  await call(peers, self, { method: "token.create", params });
  return {
    token,
    ca: config.tls.mode === "off" ? null : await files.read("tls.ca-file", config.tls.caFile),
  };
}

/** Null as soon as the old site replicates. */
async function channelProblem(
  { clock }: SiteContext,
  status: () => Promise<NodeStatus>,
): Promise<string | null> {
  for (const endsAt = clock.now() + readMs;; await wait(clock, pollMs)) {
    const channel = (await status()).upstream?.channel;
    if (channel?.state === "replicating") return null;
    if (clock.now() >= endsAt) return channel?.error ?? "it is still connecting";
  }
}

async function promoteByForce(
  { context, upstream, standby, version, dryRun }: Promotion,
): Promise<Promoted> {
  const { done, executed, last } = dryRun
    ? {
      ...await context.administration.errant.gtids(),
      done: true,
      last: standby.status().upstream?.channel?.last ?? null,
    }
    : await standby.detach({ until: null, writable: true }, version);
  if (!done) return { done, messages: ["Applying the received transactions"] };
  const age = (time: string) => formatDuration(Math.max(0, context.date() - Date.parse(time)));
  const stops = upstream.cluster === null
    ? "nothing stops its writes"
    : "it accepts writes until this cluster reaches it";
  const messages = [
    dryRun
      ? "Would apply what was received, and accept writes"
      : `Promoted by force: ${context.self} is writable`,
    last === null
      ? `The time of the upstream's last transaction is unknown; this cluster has ${
        formatLine(parse(executed))
      }`
      : `Last transaction applied from the upstream: ${last.gtid}, committed at ${
        timeOf(last.committedAt)
      } (${age(last.committedAt)} ago)`,
    "Transactions that were not received are missing here",
    `Keep all clients away from the old site (${upstream.addresses.join(", ")}): ${stops}`,
  ];
  return { done, messages, last };
}

const followsAnother =
  "the upstream follows another source, or was replaced by one: follow that source, or promote the upstream first";

/** On the old site. Returns its final GTID set. */
export async function demote(
  context: SiteContext,
  { cluster, follow }: Params<"site.demote">,
): Promise<Result<"site.demote">> {
  const { standby, access, record, version } = primaryState(context);
  const demotion = demotionOf(
    record?.upstream,
    { cluster, forced: follow === null },
    record?.replacedBy,
  );
  if (demotion === "refuse") throw new Error(followsAnother);
  if (follow !== null) return await standby.follow({ ...follow, cluster }, version);
  const reason = `cluster ${cluster} was promoted by force`;
  return await access.set({ readOnly: true, reason, replacedBy: cluster }, version);
}

/** After a forced promotion: stops the writes of the old site, if it can be reached. */
export async function demoteFormer(context: SiteContext): Promise<void> {
  if (!isPrimary(context)) return;
  const { standby, record, cluster } = primaryState(context);
  if (record?.former === undefined) return;
  using peers = sitePeers(standby.secrets(record.former).site);
  const leader = await findLeader(peers, record.former.addresses);
  const demotes = demotionOf(leader.upstream, { cluster, forced: true }) !== "refuse";
  if (demotes) {
    await call(peers, leader.id, { method: "site.demote", params: { cluster, follow: null } });
  }
  await standby.forgetFormer();
  const readOnly = `The old site, cluster ${leader.cluster}, is read-only`;
  if (demotes) return context.log.write("info", readOnly, {});
  const source = leader.upstream?.addresses.join(", ");
  context.log.write("warning", `${readOnly}, but its source may accept writes: ${source}`, {});
}
