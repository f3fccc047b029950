/** Asks the members to compare their objects with the primary's, and copies the missing ones. */
import { kinds } from "../../mysql/objects/kinds.ts";
import { callPeer, isError, type NodeResult, type Peers } from "../transport/rpc/calls.ts";
import { callSlow } from "../transport/rpc/slow_calls.ts";
import type { Reporter } from "../../lib/long_work.ts";
import { describe, type Finding } from "../diagnosis/registry/finding.ts";
import { withTrait } from "../diagnosis/registry/checks.ts";
import { promotionBlocker } from "../diagnosis/registry/effects.ts";
import { copiedMax, type ObjectReport, type Start } from "../schemas/objects.ts";
import {
  type DifferenceGroup,
  differenceGroups,
  extraObjects,
  findingOf,
  isCopied,
  notCompared,
  objectFindings,
  obstacleGroups,
  successorWarnings,
} from "../diagnosis/checks/objects.ts";

export type MemberReports = readonly NodeResult<ObjectReport>[];

export interface Copy extends Pick<DifferenceGroup, "kind" | "state" | "keys"> {
  readonly from: string;
  /** For accounts it equals `from`: the primary writes them to its binary log. */
  readonly to: string;
}

const waitMs = 2_000;
const answerMs = 5_000;
const copyMs = 60_000;
/** How long a switchover waits for a comparison. */
const successorMs = 14_000;

interface Asking {
  readonly limitMs?: number;
  readonly refused?: readonly string[];
  readonly report?: Reporter | undefined;
}

function ask(
  peers: Peers,
  id: string,
  start: Start,
  { limitMs = waitMs, report, ...more }: Asking = {},
) {
  return callSlow(peers, id, {
    method: "objects.compare",
    params: { start, waitMs: Math.ceil(limitMs), ...more },
    deadlineMs: answerMs,
    report,
  });
}

/** A member that takes longer than `limitMs` returns its result so far, and continues. */
export function compareObjects(
  peers: Peers,
  ids: readonly string[],
  limitMs: number,
  { start = "all", report }: { readonly start?: Start; readonly report?: Reporter } = {},
): Promise<MemberReports> {
  return Promise.all(ids.map(async (id) => ({
    id,
    ...await ask(peers, id, start, { limitMs: Math.max(limitMs, waitMs), report }),
  })));
}

/** A member of another version has no finding here, because its version is reported elsewhere. */
export function findingsOfMembers(reports: MemberReports): readonly (Finding & { node: string })[] {
  if (
    reports.length > 1 && reports.every((report) => "ok" in report && report.ok.primary === null)
  ) {
    return reports.map(({ id }) => ({ ...notCompared("no member follows a primary"), node: id }));
  }
  return reports.flatMap((report) => {
    const node = report.id;
    if ("ok" in report) return objectFindings(node, report.ok).map((one) => ({ ...one, node }));
    if (isError(report.failed, "version")) return [];
    return [{ ...notCompared(report.failed.message), node }];
  });
}

/** The warnings of a member, after a short comparison. Null if it does not answer. */
export async function currentObjectWarnings(peers: Peers, id: string) {
  const answer = await ask(peers, id, "quick");
  return "failed" in answer ? null : warningsOf(id, answer.ok);
}

function warningsOf(id: string, report: ObjectReport) {
  return successorWarnings(id, report).map((one) => ({ name: one.name, message: describe(one) }));
}

/**
 * Compares the target of a planned switchover with the primary. `refusal` has only differences that
 * this comparison has confirmed, and is null while the primary is failing. Null without an answer.
 */
export async function compareSuccessor(peers: Peers, id: string) {
  const answer = await ask(peers, id, "successor", { limitMs: successorMs });
  if ("failed" in answer) return null;
  const { primary, awaited = [] } = answer.ok;
  const results = answer.ok.results.filter(({ kind, failure }) =>
    !failure && !awaited.includes(kind)
  );
  const found = obstacleGroups({ ...answer.ok, results }).map((group) => findingOf(id, group));
  const late = awaited.length === 0
    ? []
    : [notCompared(`that takes over ${successorMs / 1_000} s for ${awaited.join(", ")}`)];
  const refuses = found.length > 0 && primary !== null && !await isFailing(peers, primary);
  const causes = [...Map.groupBy(found, ({ fix }) => fix)].map(([fix = null, alike]) =>
    describe({ message: alike.map(({ message }) => message).join("; "), fix })
  );
  const refusal = `${causes.join("; ")}; or accept the difference with "xenon switchover --force"`;
  return { warnings: [...warningsOf(id, answer.ok), ...late], refusal: refuses ? refusal : null };
}

async function isFailing(peers: Peers, primary: string): Promise<boolean> {
  const call = { method: "node.status", params: {}, deadlineMs: waitMs } as const;
  const answer = await callPeer(peers, primary, call);
  if ("failed" in answer) return true;
  const { warnings } = answer.ok;
  return warnings.some(withTrait("failsPrimary")) || promotionBlocker(warnings) !== undefined;
}

/** The objects that a rebuild of this member would remove. Its own agent passes `own`. */
export async function findExtraObjects(
  peers: Peers,
  { id, leader }: { readonly id: string; readonly leader: string },
  own?: (start: Start, waitMs: number) => Promise<ObjectReport>,
): Promise<readonly string[]> {
  if (leader === id) return [];
  const reportOf = async (member: string, start: Start) => {
    const answer = await ask(peers, member, start);
    return "ok" in answer ? answer.ok : null;
  };
  const reports = await Promise.all([
    own?.("quick", waitMs) ?? reportOf(id, "quick"),
    leader === "" ? null : reportOf(leader, "none"),
  ]);
  return extraObjects(id, ...reports);
}

/** The copies that are safe, in the order of their dependencies. */
export function planCopies(reports: MemberReports): readonly Copy[] {
  const replicas = reports.flatMap((report) => {
    if ("failed" in report || report.ok.primary === null || report.ok.running) return [];
    return [{ ...report.ok, id: report.id, primary: report.ok.primary }];
  });
  if (new Set(replicas.map(({ primary }) => primary)).size > 1) return [];
  const copies = replicas.flatMap(({ id, primary: from, ...report }) => {
    // After a failed comparison, the differences may be outdated.
    const results = report.results.filter(({ failure }) => failure === null);
    return differenceGroups({ ...report, results }).filter(isCopied)
      .map(({ kind, state, keys }) => ({ kind, state, keys, from, to: id }));
  });
  return kinds.flatMap((kind) => {
    const ofKind = copies.filter((copy) => copy.kind === kind);
    const [first] = ofKind;
    if (kind !== "account" || first === undefined) return ofKind;
    const accounts = new Map(
      ofKind.flatMap(({ keys }) => keys).map((key) => [JSON.stringify(key), key]),
    );
    return [{ ...first, to: first.from, keys: [...accounts.values()] }];
  });
}

type Failure = Copy & { readonly message: string };

/**
 * Returns the copies that failed, which the members then no longer advise. `members` are all members
 * of the cluster.
 */
export async function runCopies(
  peers: Peers,
  members: readonly string[],
  copies: readonly Copy[],
): Promise<readonly Failure[]> {
  const failures: Failure[] = [];
  for (const [kind, ofKind] of Map.groupBy(copies, ({ kind }) => kind)) {
    const message = kind === "account" ? await accountObstacle(peers, members) : null;
    if (message !== null) failures.push(...ofKind.map((copy) => ({ ...copy, message })));
    else failures.push(...await runBatches(peers, ofKind.flatMap(batchesOf)));
  }
  await Promise.all(members.map(async (id) => {
    const own = failures.filter(({ kind, to }) => kind === "account" || to === id);
    if (own.length === 0) return;
    await ask(peers, id, "none", { refused: [...new Set(own.map(({ kind }) => kind))] });
  }));
  return failures;
}

/** CREATE USER must not stop an applier. The primary also checks the account's plugin on each member. */
async function accountObstacle(peers: Peers, members: readonly string[]): Promise<string | null> {
  const unlike = (await compareObjects(peers, members, copyMs)).find((report) =>
    "failed" in report || !report.ok.sameSeries ||
    report.ok.results.some(({ kind, failure }) => kind === "plugin" && failure !== null)
  );
  return unlike
    ? `${unlike.id} does not respond, or runs another MySQL series or version of xenon`
    : null;
}

/** A call is kept short, because a failover would wait for it. */
function batchesOf(copy: Copy): readonly Copy[] {
  const size = copy.kind === "time_zone" || copy.kind === "privilege" ? copiedMax : 1;
  const batches = Map.groupBy(copy.keys, (_, index) => Math.floor(index / size));
  return [...batches.values()].map((keys) => ({ ...copy, keys }));
}

/** A view or a component can depend on another one, so failures are repeated while others succeed. */
async function runBatches(peers: Peers, batches: readonly Copy[]): Promise<readonly Failure[]> {
  const failures: Failure[] = [];
  for (const batch of batches) {
    const { kind, keys, from, to } = batch;
    const params = { kind, keys, from };
    const answer = await callPeer(peers, to, {
      method: "objects.copy",
      params,
      deadlineMs: copyMs,
    });
    if ("failed" in answer) failures.push({ ...batch, message: answer.failed.message });
  }
  return failures.length === batches.length ? failures : await runBatches(peers, failures);
}
