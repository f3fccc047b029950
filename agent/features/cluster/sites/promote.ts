/** `xenon cluster promote` on the primary of the standby. `raft/sites/site_promotion.ts` explains the order. */
import { randomBytes } from "node:crypto";
import { pollUntil, wait } from "../../../../lib/clock.ts";
import { messageOf } from "../../../../lib/text.ts";
import { formatLine, parse } from "../../../../mysql/gtid.ts";
import {
  eventsQuery,
  newestNote,
  notesQuery,
  readEvents,
  restoreEvents,
} from "../../../../mysql/plans/events.ts";
import { quoteString } from "../../../../mysql/sql/quote.ts";
import { flag, type Query, text } from "../../../../mysql/sql/rows.ts";
import { readVersion } from "../../../../mysql/version.ts";
import { demotionOf } from "../../../../raft/sites/site_promotion.ts";
import { formatDuration } from "../../../../raft/model/reason_messages.ts";
import type { Upstream } from "../../../../raft/model/types.ts";
import { hashToken, tokenPrefix } from "../../../schemas/auth.ts";
import { minus, plus } from "../../../schemas/errant_record.ts";
import type { Params, Result } from "../../../schemas/methods.ts";
import type { SiteAccess } from "../../../schemas/sites.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import { timeOf } from "../../../diagnosis/cluster/text.ts";
import { primaryState, type SiteContext } from "./context.ts";
import { missingTables } from "./missing_tables.ts";
import { decodeSiteAccess, sitePeers } from "./site_peers.ts";
import { call, findLeader, readMs, sourceServer } from "./source.ts";
import { siteTransport } from "./upstream_tls.ts";
import { describeSaved } from "../../../../mysql/replication/relay_log_guard.ts";
import { callEach, type Peers } from "../../../transport/rpc/calls.ts";
import { followsAnother } from "./demote.ts";
import { readHistory } from "./divergence.ts";
import { missingObjects } from "./missing_objects.ts";
import { readWriters } from "./source_writers.ts";
import {
  dumpProblems,
  refuseCleartext,
  refuseDamaged,
  refuseReadOnly,
  refuseSkip,
} from "./refusals.ts";
import { describeVerification, ownOrigins } from "./own_data.ts";

type Promoted = Result<"site.promote">;

interface Promotion extends ReturnType<typeof primaryState> {
  readonly context: SiteContext;
  readonly upstream: Upstream;
  readonly dryRun: boolean;
  /** Aborted when the caller has been told of a timeout. */
  readonly signal: AbortSignal;
}

/** The upstream's writes are stopped only if this cluster is at most this far behind. */
const catchUpSeconds = 2;
const pollMs = 100;
const quietMs = 400;
/** The whole call must end within 30 s. */
const readRowsMs = 12_000;

export async function promoteSite(
  context: SiteContext,
  { force, dryRun }: Params<"site.promote">,
  signal: AbortSignal,
): Promise<Promoted> {
  // A forced promotion must not wait for a search.
  const unsearched = force ? null : await primaryState(context).skips.searchNow();
  const state = primaryState(context);
  const { upstream } = state.record ?? {};
  if (upstream === undefined) {
    refuseReadOnly(state.record);
    return { done: true, messages: ["This cluster is writable already; nothing was changed"] };
  }
  // The upstream would lose its writes to a cluster that may not accept any.
  if (state.record?.suspended) {
    throw new Error(
      "This cluster cannot accept writes until a replica acknowledges again: finish its replacement, " +
        'or run "xenon config set raft.min-acknowledgements 0" on the primary',
    );
  }
  const promotion = { ...state, context, upstream, dryRun, signal };
  if (!force) refuseDamaged(upstream, state.record, state.standby.status().upstream?.channel);
  const verification = describeVerification(state.record);
  const lossless = upstream.cluster === null ? promoteFromServer : switchSites;
  const result = await (force ? promoteByForce : lossless)(promotion);
  if (!result.done) return result;
  const warnings = await eventWarnings(context.query).catch((
    error,
  ) => [`warning: cannot check the scheduled events: ${messageOf(error)}`]);
  const notes = [verification, ...unsearched === null ? [] : [`warning: ${unsearched}`]];
  return { ...result, messages: [...result.messages, ...notes, ...warnings] };
}

/** MySQL disables replicated events, and a plain server does not record which ones were enabled. */
async function eventWarnings(query: Query): Promise<readonly string[]> {
  const notes = notesQuery(await readVersion(query));
  const note = notes === null ? null : newestNote(await query(notes));
  const { unknown, over } = restoreEvents(readEvents(await query(eventsQuery)), note);
  return [...unknown, ...over].map((name) =>
    `warning: replication disabled the scheduled event ${name}: enable it with ALTER EVENT if it should run`
  );
}

async function promoteFromServer(promotion: Promotion): Promise<Promoted> {
  const { context, upstream, standby, version, dryRun, signal, record } = promotion;
  const [address = ""] = upstream.addresses;
  const queryOf = (server: string) => (sql: string) =>
    sourceServer(server, { ...upstream, ...standby.secrets(upstream) }).query(sql);
  const read = () => readWriters(address, queryOf, [context.store.current.durable.origin]);
  const { executed: until, problems, warnings } = await read();
  await standby.checkHistory();
  if (problems.length > 0 && !dryRun) {
    throw new Error([...dumpProblems(record), ...problems].join("; "));
  }
  const waiting = {
    done: false,
    messages: [`Applying the last transactions of ${address} and its sources`, ...problems],
  };
  if (!await catchesUp(context, until)) return waiting;
  const unread = await refuseIncomplete(promotion, queryOf(address));
  const missing = await findMissing(promotion, queryOf(address));
  const notes = [...warnings, ...unread, ...missing.warnings];
  if (problems.length + missing.problems.length > 0) {
    const all = [...problems, ...missing.problems, describeVerification(record), ...notes];
    throw new Error(all.join("; "));
  }
  if (dryRun) {
    return {
      done: true,
      messages: [`Would stop following ${address}, and accept writes`, ...notes],
    };
  }
  await standby.checkHistory();
  const again = await read();
  if (again.problems.length > 0) return waiting;
  const final = minus(again.executed, until) === ""
    ? until
    : await quietPosition(promotion, again.executed);
  if (final === null || !(await standby.detach({ until: final, signal }, version)).done) {
    return waiting;
  }
  const promoted = `Promoted: ${context.self} is writable and has every transaction of ${address}`;
  return { done: true, messages: [promoted, ...warnings, ...await savedRelayLogs(promotion)] };
}

/**
 * read_only alone does not stop all accounts, such as a service's heartbeat. Returns the source's GTID
 * set if it stays the same for a moment.
 */
async function quietPosition(
  { context, upstream, standby }: Promotion,
  known: string,
): Promise<string | null> {
  await using connection = await sourceServer(upstream.addresses[0] ?? "", {
    ...upstream,
    ...standby.secrets(upstream),
  }).connect();
  const read = async () =>
    (await readHistory((sql) => connection.query(sql, { deadlineMs: readMs }))).logged;
  const until = plus(known, await read());
  await wait(context.clock, quietMs);
  return await catchesUp(context, until) && minus(await read(), until) === "" ? until : null;
}

async function switchSites(promotion: Promotion): Promise<Promoted> {
  const { context, upstream, standby, cluster, version, dryRun } = promotion;
  const { site, password } = standby.secrets(upstream);
  using peers = sitePeers(context, site);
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
  const transport = await siteTransport(peers, upstream, leader.mysql.endpoint);
  const source = sourceServer(leader.mysql.endpoint, { ...upstream, transport, password }).query;
  const unread = await refuseIncomplete(promotion, source);
  // A clone has all objects. Once the old site is read-only, a refusal would leave no writable one.
  if (promotion.record?.dump !== undefined && !leader.upstream) {
    const { problems } = await findMissing(promotion, source);
    if (problems.length > 0) throw new Error(problems.join("; "));
  }
  const [own = {}] = await context.query("SELECT @@GLOBAL.gtid_purged AS purged");
  const skip = minus(text(own, "purged"), leader.mysql.executed);
  refuseCleartext(decodeSiteAccess(context, site), context.config.tls);
  refuseSkip(skip, leader, {
    own: upstream.own && ownOrigins(context),
    begun: standby.skippedOrigins,
  });
  const skipped = skip === ""
    ? []
    : [`The old site records this cluster's own purged transactions as empty ones: ${skip}`];
  if (dryRun) {
    return {
      done: true,
      messages: [`Would make ${other} a standby, and accept writes`, ...skipped, ...unread],
    };
  }
  for (const origin of parse(skip).sources.keys()) standby.skippedOrigins.add(origin);
  const tokenName = `site-${upstream.cluster}-${randomBytes(4).toString("hex")}`;
  const until = await demoteUpstream(promotion, { peers, leader, skip, tokenName });
  if (typeof until !== "string") return until;
  // The old site is read-only now, so a timeout is no reason to stop.
  if (!(await standby.detach({ until }, version)).done) return applying;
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

/** Returns the old site's final GTID set, or why the call must be repeated. */
async function demoteUpstream(
  { context, upstream, standby, cluster, members, signal }: Promotion,
  { peers, leader, skip, tokenName }: {
    readonly peers: Peers;
    readonly leader: NodeStatus;
    readonly skip: string;
    readonly tokenName: string;
  },
): Promise<string | Promoted> {
  const { left, ticket } = await call(peers, leader.id, {
    method: "site.prepare",
    params: { cluster, skip },
  });
  if (left > 0) {
    return {
      done: false,
      messages: [
        `The old site records this cluster's purged transactions before its writes stop: ${left} left`,
      ],
    };
  }
  const { site, password } = standby.secrets(upstream);
  const { cleartext } = decodeSiteAccess(context, site);
  const { user, transport } = upstream;
  const access = JSON.stringify({ ...await admitSite(context, tokenName), cleartext });
  const follow = { addresses: members, user, transport, password, site: access, skip };
  signal.throwIfAborted();
  try {
    return (await call(peers, leader.id, {
      method: "site.demote",
      params: { cluster, follow, ticket },
    })).executed;
  } catch (error) {
    // Only the reply may have been lost.
    const now = leader.upstream
      ? null
      : await findLeader(peers, upstream.addresses).catch(() => null);
    if (now?.upstream?.cluster !== cluster) throw error;
    return { done: false, messages: ["Both sites are read-only; calling the old one again"] };
  }
}

async function catchesUp({ query }: SiteContext, gtids: string): Promise<boolean> {
  const sql = `SELECT WAIT_FOR_EXECUTED_GTID_SET(${quoteString(gtids)}, ${catchUpSeconds}) AS late`;
  const [row = {}] = await query(sql, catchUpSeconds * 1_000 + readMs);
  return !flag(row, "late");
}

/** Reading every table would lengthen the downtime, so only a dry run does. Returns warnings. */
async function refuseIncomplete(
  { context, dryRun }: Promotion,
  source: Query,
): Promise<readonly string[]> {
  const endsAt = context.clock.now() + readRowsMs;
  let late = false;
  const readRows = () => dryRun && !(late = context.clock.now() >= endsAt);
  const missing = await missingTables(context.query, source, { readRows });
  if (missing === null) {
    return late
      ? [
        'warning: there are too many tables to check each for rows: run "xenon cluster verify --upstream"',
      ]
      : [];
  }
  throw new Error(
    `${missing}. Unless that is new, seed it again, or stop the source's writes and accept that with --force`,
  );
}

/** What a dump may have left out, apart from whole tables. */
async function findMissing({ context, upstream, record }: Promotion, source: Query) {
  const user = upstream.cluster === null ? upstream.user : null;
  const { problems, warnings } = await missingObjects(context.query, source, user);
  const waiver =
    "to do without them, stop the source's writes, wait until the lag is 0, and use --force";
  return {
    problems: [...dumpProblems(record), ...problems, ...problems.length > 0 ? [waiver] : []],
    warnings,
  };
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
  let problem: string | null = null;
  await pollUntil(clock, { everyMs: pollMs, limitMs: readMs }, async () => {
    const channel = (await status()).upstream?.channel;
    problem = channel?.state === "replicating" ? null : channel?.error ?? "it is still connecting";
    return problem === null;
  });
  return problem;
}

async function promoteByForce(promotion: Promotion): Promise<Promoted> {
  const { context, upstream, standby, version, dryRun, signal, record } = promotion;
  const { done, executed, last, failure } = dryRun
    ? {
      failure: standby.status().upstream?.channel?.error,
      ...await context.administration.errant.gtids(),
      done: true,
      last: standby.status().upstream?.channel?.last ?? null,
    }
    : await standby.detach({ until: null, signal }, version);
  if (!done) return { done, messages: ["Applying the received transactions"] };
  const stops = upstream.cluster === null
    ? "nothing stops its writes"
    : "it accepts writes until this cluster reaches it";
  const messages = [
    dryRun
      ? "Would apply what was received, save what cannot be applied, and accept writes"
      : `Promoted by force: ${context.self} is writable`,
    describeLast(last, executed, context.date()),
    ...[failure ?? record?.diverged ?? []].flat().map((why) => `warning: ${why}`),
    ...await savedRelayLogs(promotion),
    "Transactions that were not received are missing here",
    `Keep all clients away from the old site (${upstream.addresses.join(", ")}): ${stops}`,
  ];
  return { done, messages, last };
}

function describeLast(
  last: { readonly gtid: string; readonly committedAt: string } | null,
  executed: string,
  date: number,
): string {
  if (last === null) {
    const gtids = formatLine(parse(executed));
    return `The time of the upstream's last transaction is unknown; this cluster has ${gtids}`;
  }
  const age = formatDuration(Math.max(0, date - Date.parse(last.committedAt)));
  return `Last transaction applied from the upstream: ${last.gtid}, ` +
    `committed at ${timeOf(last.committedAt)} (${age} ago)`;
}

/** A former leader has saved what it had not applied, too. */
async function savedRelayLogs({ context, members }: Promotion): Promise<readonly string[]> {
  const answers = await callEach(context.peers, members, {
    method: "site.saved",
    params: {},
    deadlineMs: readMs,
  });
  const { executed } = await context.administration.errant.gtids();
  return answers.flatMap((answer) =>
    "failed" in answer
      ? [`warning: cannot ask ${answer.id} for saved relay logs`]
      : answer.ok.saved.map((saved) => ({
        ...saved,
        gtids: minus(saved.gtids, executed),
      }))
        .filter(({ gtids }) => gtids !== "").map((saved) =>
          `${describeSaved(saved)} on ${answer.id}`
        )
  );
}
