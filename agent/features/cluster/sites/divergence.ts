/** Decides from a source's history whether a standby may continue to replicate from it. */
import { quoteShell } from "../../../../lib/text.ts";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { ownedOf } from "../../../../mysql/facts/poll.ts";
import { formatLine, isEmpty, parse } from "../../../../mysql/gtid.ts";
import { integer, type Query, text } from "../../../../mysql/sql/rows.ts";
import type { Upstream } from "../../../../raft/model/types.ts";
import { permanentlyLost } from "../../../../raft/sites/standby.ts";
import { minus, plus } from "../../../schemas/errant_record.ts";
import { gtidPositions as positions } from "../../../schemas/positions.ts";
import { foreignGtids } from "./own_data.ts";
import type { UpstreamPrimary } from "./position.ts";

/** The standby's primary, and its channel from the upstream. */
export type StandbyFacts = Pick<ServerFacts, "executed" | "upstream">;

/** ER_SERVER_SOURCE_FATAL_ERROR_READING_BINLOG */
const sourceRefused = 13114;
const shownMax = 400;

export const onlyCopy =
  "may have the only copy of rows whose GTIDs the upstream has lost or reused";

/** The advice to copy the data again. The command prompts for the password. */
export function reseed(
  { cluster, addresses, user, transport: { mode, caFile } }: Upstream,
): string {
  const tls = [
    ...mode === "REQUIRED" ? [] : ["--ssl-mode", mode],
    ...caFile === null ? [] : ["--ssl-ca", caFile],
  ];
  const words = [addresses[0] ?? "", "--user", user, ...tls].map(quoteShell).join(" ");
  const site = cluster === null ? "" : " and the same --token-file and --ca-file as before";
  return `seed this cluster again with "xenon cluster follow ${words} --replace"${site}`;
}

export function describeDivergence(diverged: string, upstream: Upstream): string {
  const fix = reseed(upstream);
  return `${diverged}. This cluster ${onlyCopy}: export those that you need, then ${fix}`;
}

export type History = Awaited<ReturnType<typeof readHistory>>;

/** `logged` includes commits that were sent to replicas and are still waiting. */
export async function readHistory(query: Query) {
  const [row = {}] = await query(
    "SELECT @@GLOBAL.gtid_owned AS owned, @@GLOBAL.gtid_executed AS executed, " +
      "@@GLOBAL.gtid_purged AS purged, @@GLOBAL.server_uuid AS uuid, @@GLOBAL.server_id AS id",
  );
  const [uptime = {}] = await query("SHOW GLOBAL STATUS LIKE 'Uptime'");
  return {
    origin: text(row, "uuid").toLowerCase(),
    serverId: integer(row, "id"),
    logged: plus(text(row, "executed"), ownedOf(text(row, "owned", ""))),
    purged: text(row, "purged"),
    uptimeMs: 1_000 * integer(uptime, "Value"),
  };
}

/**
 * Describes what the source can never get back, or null. `facts` were read before the history, so a
 * healthy source has all that it has sent.
 */
export function permanentLoss(
  facts: StandbyFacts,
  { origin, logged }: Pick<History, "origin" | "logged">,
  { cluster }: Pick<Upstream, "cluster">,
  primary: Pick<UpstreamPrimary, "term" | "origins"> | null,
): string | null {
  const { term = 0, origins = [] } = primary ?? {};
  const had = plus(facts.executed, cluster === null ? facts.upstream?.received ?? "" : "");
  // A primary that was replaced lacks the transactions of its successors.
  const replaced = positions.markerTerm(had, cluster ?? "") > term;
  const lost = permanentlyLost({ positions }, had, {
    logged,
    origins: [origin, ...replaced ? [] : origins],
  });
  if (lost !== "") return `the upstream lost ${shown(lost)} after sending it`;
  const { receiverError = "", sourceUuid } = facts.upstream ?? {};
  return sourceUuid === origin && receiverError.includes("has more GTIDs than")
    ? "the upstream lost transactions after sending them, and has reused their GTIDs"
    : null;
}

/** A plain server may lack what it once replicated, or wrote under an earlier UUID. */
export function sourceBehind(
  { executed }: StandbyFacts,
  { logged }: Pick<History, "logged">,
  upstream: Upstream,
  own: readonly string[],
): string | null {
  if (upstream.cluster !== null || upstream.own === undefined) return null;
  const lacking = foreignGtids(parse(minus(executed, logged)), parse(logged), own);
  if (isEmpty(lacking)) return null;
  const gtids = shown(formatLine(lacking));
  const fix = reseed(upstream);
  return `the upstream lacks ${gtids}, which this cluster has applied: unless it catches up, ${fix}`;
}

/**
 * What becomes of the relay log if the channel is created again. With "onlyCopy", the source may have
 * reused the GTIDs of unapplied transactions, and only applied ones can be compared.
 */
export function relayLogHandling(
  { executed, upstream: channel }: StandbyFacts,
  { logged }: Pick<History, "logged">,
  { cluster }: Pick<Upstream, "cluster">,
): "resent" | "saved" | "onlyCopy" {
  // What the primary of a cluster lacks was never committed.
  if (cluster !== null || channel === undefined) return "resent";
  if (channel.receiver === "stopped" && minus(channel.received, executed) !== "") return "onlyCopy";
  return minus(channel.received, logged) === "" ? "resent" : "saved";
}

/** Error 1236 is known to be transient only if another receiver with this identity displaced this one. */
export function refuseRetry({ upstream: channel }: StandbyFacts): void {
  if (
    channel?.receiverErrorNumber !== sourceRefused ||
    channel.receiverError.includes("same server_uuid")
  ) return;
  throw new Error(
    `${shown(channel.receiverError)}; this is not retried until "xenon cluster follow" is repeated`,
  );
}

/** One line of limited length. */
export function shown(message: string): string {
  return message.replaceAll(/[\s\p{Cc}]+/gu, " ").slice(0, shownMax);
}
