/** Turns a restore target into an exact GTID set, and chooses the backup and binary logs that produce it. */
import {
  contains,
  count,
  emptySet,
  formatLine,
  type GtidSet,
  intersect,
  isEmpty,
  parse,
  subtract,
  union,
} from "../../mysql/gtid.ts";
import { describeTable } from "../../mysql/facts/engines.ts";
import { whyNotRestorable } from "../local/manifest.ts";
import { gtidOf, holds, type Transaction } from "../../mysql/binary_log/log_file.ts";
import { openPieces, piecesOf, recordsWith, type StoredPiece } from "../archive/pieces.ts";
import { statementsOf, summarizeStatements } from "../archive/statements.ts";
import {
  type Backup,
  baseOf,
  beginningOf,
  type Catalog,
  chainFrom,
  isReadable,
  isUnreadable,
  type Lineage,
  lineageOf,
  originOf,
  parentOf,
  rangesOf,
  type Segment,
  unionOf,
  withDamage,
} from "../repository/catalog.ts";
import {
  findDamage,
  isLarge,
  type ListedDamage,
  readCatalog,
  storeDirectoryOf,
} from "../repository/catalog_reader.ts";
import { type ColdData, coldDataIn } from "../repository/cold_storage.ts";
import { ListedParts } from "../repository/damage_marks.ts";
import { withPlausibleTimes } from "../repository/clock_jumps.ts";
import { latestHistory, presentOf, rivalOf } from "../repository/ownership.ts";
import { DamagedObject, type Drill, type History, keys } from "../repository/records.ts";
import type { Repository } from "../repository/repository.ts";
import { ColdObject, retrievalAdvice } from "../repository/store.ts";
import { resolveBefore } from "./before_target.ts";
import type { Defect } from "./defects.ts";
import { failedDrills, untilNow } from "./ranges.ts";
import { isSelected, nameRule } from "./table_names.ts";
import { ambiguityOf, type Resolved, resolveTime } from "./time_target.ts";
import {
  allTables,
  describeSelection,
  formatTime,
  type TableSelection,
  type Target,
} from "./target.ts";

export interface PlanRequest {
  readonly target: Target;
  /** Null chooses the history that was current at the target. */
  readonly history: number | null;
  /** Null chooses the newest backup that leads to the target. */
  readonly backup: string | null;
  /** Transactions to leave out. */
  readonly skip?: GtidSet;
  readonly tables?: TableSelection;
  /** Prefers a backup on which this MySQL version can start. */
  readonly serverVersion?: string;
  /** What the primary had committed at some moment after the target time. */
  readonly committed?: GtidSet;
  /** Avoids the backups that need this object, whose damage the repository has not recorded. */
  readonly damagedKey?: string;
  /** An interrupted restore has already read some of the data. */
  readonly isContinued?: boolean;
}

export interface ShownTransaction {
  readonly gtid: string;
  readonly at: number;
  readonly statement: string;
}

export interface Plan {
  readonly history: number;
  readonly backup: Backup;
  /** The full backup that a differential one needs. */
  readonly base?: Backup | undefined;
  /** The restored server must have exactly this set. */
  readonly gtids: GtidSet;
  readonly segments: readonly Segment[];
  readonly transactions: number;
  readonly logBytes: number;
  /** Null if that transaction is not in the archive. */
  readonly lastKept: ShownTransaction | null;
  readonly firstLeftOut: ShownTransaction | null;
  /** Why the restored data may be incomplete or different. */
  readonly warnings: readonly string[];
  readonly defects: readonly Defect[];
}

/** `fixed` is the set of an interrupted restore, which must not move when the archive has grown since. */
export async function planRestore(
  repository: Repository,
  request: PlanRequest,
  fixed: GtidSet | null = null,
): Promise<Plan> {
  const listed = await readCatalog(repository);
  // A large backup is listed only if the plan needs it.
  const unlisted = new Set(listed.backups.filter(isLarge));
  const backups = listed.backups.filter((backup) => !unlisted.has(backup));
  let damage = await findDamage(repository, listed, { backups });
  while (true) {
    const plan = await planAround(repository, { listed, damage }, request, fixed);
    const needed = [...unlisted]
      .filter(({ name }) => name === plan.backup.name || name === plan.base?.name);
    if (needed.length === 0) return plan;
    for (const backup of needed) unlisted.delete(backup);
    const only = { backups: needed, segments: [], superseded: [] };
    const { names, objects, cold } = await findDamage(repository, listed, only);
    damage = {
      names: [...damage.names, ...names],
      objects: [...new Set([...damage.objects, ...objects])],
      cold: { ...damage.cold, backups: [...damage.cold.backups, ...cold.backups] },
    };
  }
}

async function planAround(
  repository: Repository,
  { listed, damage }: { readonly listed: Catalog; readonly damage: ListedDamage },
  request: PlanRequest,
  fixed: GtidSet | null,
): Promise<Plan> {
  const avoided = listed.backups
    .filter((backup) => request.damagedKey?.startsWith(keys.backupDirectory(backup)))
    .map(({ name }) => name);
  const { target } = request;
  const present = presentOf(listed, Date.now());
  // Times after the present count as wrong, unless the target is later too: this host's clock may be slow.
  const now = target.kind === "time" && target.at > present ? Infinity : present;
  const catalog = withPlausibleTimes(
    withDamage(listed, { ...damage, names: [...damage.names, ...avoided] }),
    now,
  );
  const history = historyFor(catalog, request);
  const lineage = lineageOf(catalog, history);
  const explain = (problem: string) => refusal(problem, untilNow(lineage, now), damage.objects);
  if (lineage.backups.length === 0) throw explain(`history ${history.number} has no usable backup`);
  if (target.kind === "latest" && fixed === null && mayBeIncomplete(catalog, history)) {
    throw explain("the newest transaction is unknown because a catalog record is damaged");
  }
  const resolved = fixed === null
    ? await resolve(repository, lineage, { ...request, now })
    : { gtids: fixed };
  if (typeof resolved === "string") throw explain(resolved);
  const gtids = union(resolved.gtids, originOf(catalog, history));
  const edges = await edgesOf(repository, lineage, gtids);
  const ambiguity = resolved.cut && await ambiguityOf(repository, lineage, resolved.cut, edges);
  if (ambiguity) throw explain(ambiguity);
  const route = routeTo(gtids, lineage, { ...request, catalog });
  if (typeof route === "string") throw explain(route);
  const wanted = subtract(gtids, route.backup.gtids);
  const replayed = route.segments.filter((segment) => !isEmpty(intersect(segment.gtids, wanted)));
  repository.assertKeysFor([route.backup, ...replayed]);
  const base = route.backup.base === undefined ? undefined : baseOf(catalog, route.backup);
  if (!request.isContinued) {
    const backups = [route.backup, ...base === undefined ? [] : [base]];
    const segments = recordsWith(replayed, wanted);
    refuseCold(repository, await coldDataIn(repository.store, { backups, segments }, damage.cold));
  }
  const logBytes = await measure(repository, route.segments, wanted).catch((error) => {
    throw error instanceof DamagedObject ? explain(`${error.key} is missing or damaged`) : error;
  });
  const drills = failedDrills(catalog, route.backup, subtract(gtids, request.skip ?? emptySet));
  return {
    history: history.number,
    ...route,
    base,
    gtids,
    transactions: Number(count(wanted)),
    logBytes,
    ...edges,
    warnings: [
      ...repository.markerProblem === null ? [] : [repository.markerProblem],
      ...resolved.warnings ?? [],
      ...resolved.cut?.warnings ?? [],
      ...warningsOf({ drills, lineage }, { ...route, gtids }, request),
    ],
    defects: defectsOf(route.backup, drills, request),
  };
}

/** A replica's applier error does not count, because the replay shows whether it recurs. */
function defectsOf(
  { excluded = [], settings }: Backup,
  drills: readonly Drill[],
  { tables = allTables }: PlanRequest,
): readonly Defect[] {
  const rule = nameRule(settings?.lower_case_table_names ?? "0");
  const found = new Set<Defect>();
  if (excluded.some((table) => isSelected(rule, tables, table))) found.add("emptyTables");
  for (const { differs, applier } of drills) {
    if (!applier) found.add(differs ? "drillDiffered" : "drillFailed");
  }
  return [...found];
}

function refuseCold({ location }: Repository, cold: readonly ColdData[]): void {
  if (cold.length === 0) return;
  const places = cold.map(({ directory, storageClass }) => {
    const later = directory.startsWith("binlog/") ? ", and perhaps later binary logs" : "";
    return `${location}/${directory} (${storageClass})${later}`;
  });
  throw new Error(
    `Cannot restore: objects in ${places.join(" and in ")} are in an archive storage class: ` +
      retrievalAdvice,
  );
}

function warningsOf(
  { drills, lineage }: { readonly drills: readonly Drill[]; readonly lineage: Lineage },
  { backup, gtids }: Pick<Plan, "backup" | "gtids">,
  { skip = emptySet, tables = allTables }: PlanRequest,
): readonly string[] {
  const empty = (backup.excluded ?? []).map(describeTable).join(", ");
  const complete = empty === ""
    ? undefined
    : lineage.backups.findLast((candidate) =>
      !candidate.excluded?.length && contains(gtids, candidate.gtids) &&
      contains(chainFrom(candidate.gtids, lineage.segments).gtids, gtids)
    );
  const remedy = complete === undefined
    ? ""
    : `. To restore them too, use --backup ${complete.name}`;
  // XtraBackup stores such a table as it was, and the replay can write to it through a MERGE table.
  const loss = "EMPTY, INCOMPLETE or unreadable, because the backup lacks their rows";
  const selection = describeSelection(tables).join(" ");
  const drill = drills.findLast(({ applier }) => !applier) ?? drills.at(-1);
  const drillRisk = drill?.applier ? "the replay may fail" : "a drill failed";
  return [
    backup.server === undefined &&
    "this backup has no record of the server's settings, so this host's option file and time zone are used",
    empty !== "" &&
    `these tables are restored ${loss}: ${empty}${remedy}`,
    !isEmpty(skip) && `the changes of ${formatLine(skip)} are left out`,
    selection !== "" && `not all tables are restored (${selection})`,
    drill !== undefined &&
    `${drillRisk} on these transactions: ${drill.message}`,
  ].filter((line) => line !== false);
}

/** True if the history's last segment may be one whose record is unreadable. Keys sort by position. */
function mayBeIncomplete({ unreadable, segments }: Catalog, { number }: History): boolean {
  const prefix = keys.segment({ history: number, name: "" }).replace(/\.json$/, "");
  const readable = segments.filter(({ history }) => history === number).map(keys.segment);
  return unreadable.some((key) => key.startsWith(prefix) && readable.every((other) => other < key));
}

/** The repository lacks what the target needs. `hasRanges` is true if other points can be restored. */
export class NotRecoverable extends Error {
  constructor(message: string, readonly hasRanges: boolean) {
    super(message);
  }
}

function refusal(problem: string, lineage: Lineage, missing: readonly string[]): Error {
  const ranges = rangesOf(lineage).map(({ from, to }) =>
    `${formatTime(from)} to ${formatTime(to)}`
  );
  return new NotRecoverable(
    `Cannot restore: ${problem}. ` +
      (missing.length > 0
        ? `Missing or damaged objects: ${missing.slice(0, 3).join(", ")}. `
        : "") +
      (ranges.length > 0
        ? `Recoverable with --time: ${ranges.join(", ")}`
        : "Nothing is recoverable"),
    ranges.length > 0,
  );
}

function historyFor(catalog: Catalog, { target, history: number }: PlanRequest): History {
  const { histories } = catalog;
  const newest = histories.at(-1);
  if (newest === undefined) throw new Error("Cannot restore: the repository has no backup yet");
  if (number !== null) {
    const named = histories.find((history) => history.number === number);
    if (named !== undefined) return named;
    throw new Error(
      `Cannot restore: there is no history ${number}; the newest is ${newest.number}`,
    );
  }
  const lost = lostHistory(catalog, newest);
  if (lost !== undefined) {
    throw new Error(
      `Cannot restore: ${lost} is missing or damaged. ` +
        `--history ${newest.number} restores the data from before that history began`,
    );
  }
  if (target.kind === "before") {
    const segment = catalog.segments.findLast(({ gtids }) => contains(gtids, parse(target.gtid)));
    return histories.find((history) => history.number === segment?.history) ?? newest;
  }
  let history = latestHistory(catalog) ?? newest;
  const rival = rivalOf(catalog, history);
  if (rival !== undefined) {
    throw new Error(
      `Cannot restore: two clusters have archived into this repository at the same time. ` +
        `Choose --history ${rival.number} or --history ${history.number}`,
    );
  }
  while (target.kind === "time" && target.at < beginningOf(history, catalog.segments)) {
    const parent = parentOf(catalog, history);
    if (parent === undefined) break;
    history = parent;
  }
  return history;
}

/** The record of a history that is newer than the newest readable one. */
function lostHistory({ backups, segments, unreadable }: Catalog, newest: History) {
  const later = [...backups, ...segments].find(({ history }) => history > newest.number);
  return later === undefined
    ? unreadable.find((key) => key.includes("/histories/") && key > keys.history(newest.number))
    : keys.history(later.history);
}

/** The GTID set at the target, or the reason why it is unknown. */
async function resolve(
  repository: Repository,
  lineage: Lineage,
  { target, committed, now }: PlanRequest & { readonly now: number },
): Promise<Resolved | string> {
  const { segments, backups, history } = lineage;
  const logged = segments.reduce((all, { before }) => union(all, before), unionOf(segments));
  if (target.kind === "latest") {
    return { gtids: union(union(logged, unionOf(backups)), parse(history.start)) };
  }
  if (target.kind === "before") return await resolveBefore(repository, segments, target.gtid);
  return await resolveTime(repository, lineage, {
    at: target.at,
    committed,
    now,
    hostNow: Date.now(),
  });
}

function routeTo(
  gtids: GtidSet,
  { backups, segments }: Lineage,
  { backup: name, skip = emptySet, serverVersion, catalog }: PlanRequest & {
    readonly catalog: Catalog;
  },
): Pick<Plan, "backup" | "segments"> | string {
  const named = backups.filter((backup) => name === null || backup.name === name);
  if (named.length === 0) return `this history has no usable backup named ${name}`;
  if (!contains(gtids, skip)) {
    return `--skip ${formatLine(subtract(skip, gtids))} is not before the target`;
  }
  const earlier = named.filter((candidate) => contains(gtids, candidate.gtids));
  if (earlier.length === 0) return `the target is earlier than the backup ${named[0]?.name}`;
  const possible = earlier.filter((candidate) => isEmpty(intersect(candidate.gtids, skip)));
  const backup = possible.findLast((candidate) =>
    !isUnreadable(catalog, candidate) &&
    whyNotRestorable(candidate, serverVersion ?? candidate.serverVersion) === null &&
    contains(chainFrom(candidate.gtids, segments).gtids, gtids)
  ) ?? possible.at(-1);
  if (backup === undefined) {
    return `the backup ${earlier[0]?.name} already has transactions of --skip`;
  }
  const chain = chainFrom(backup.gtids, segments);
  if (contains(chain.gtids, gtids)) return { backup, segments: chain.segments };
  const archived = unionOf(segments, backup.gtids);
  const gap = subtract(gtids, archived);
  return `the archive has a gap: ${formatLine(isEmpty(gap) ? subtract(gtids, chain.gtids) : gap)}`;
}

/** The bytes to replay. Throws if a needed piece is missing, so that a dry run reports it too. */
async function measure(
  repository: Repository,
  segments: readonly Segment[],
  wanted: GtidSet,
): Promise<number> {
  let total = 0;
  for (const segment of segments) {
    const isWhole = (record: Segment) =>
      !segment.damaged && !segment.isPartial && contains(wanted, record.gtids);
    for (const record of isWhole(segment) ? [segment] : recordsWith([segment], wanted)) {
      total += isWhole(record) ? record.bytes : await measurePieces(repository, record, wanted);
    }
    wanted = subtract(wanted, segment.gtids);
  }
  return total;
}

async function measurePieces(
  repository: Repository,
  segment: Segment,
  wanted: GtidSet,
): Promise<number> {
  const directory = storeDirectoryOf(segment);
  const listed = segment.damaged ? await ListedParts.of(repository.store, directory) : null;
  let total = 0;
  for await (const { key, parts, bytes } of piecesOf(repository, [segment], wanted)) {
    total += bytes;
    if (listed === null || !key.startsWith(directory)) continue;
    const absent = parts.findIndex((part, at) =>
      !listed.isUsable(repository.partKey(key, at), part)
    );
    if (absent >= 0) throw new DamagedObject(repository.partKey(key, absent), "is missing");
  }
  return total;
}

async function edgesOf(
  repository: Repository,
  { segments }: Lineage,
  gtids: GtidSet,
): Promise<Pick<Plan, "lastKept" | "firstLeftOut">> {
  const keeping = segments.filter((segment) => !isEmpty(intersect(segment.gtids, gtids)));
  const reach = (segment: Segment) =>
    count(segment.before) + count(intersect(segment.gtids, gtids));
  const last = keeping.toSorted((a, b) => Number(reach(a) - reach(b))).slice(-1);
  const record = recordsWith(last, gtids).toArray().slice(-1);
  const kept = (await Array.fromAsync(piecesOf(repository, record, gtids))).at(-1);
  // After a monthly backup, the next archived transaction is not the next one that was committed.
  const next = segments.find((segment) =>
    !contains(gtids, segment.gtids) && contains(gtids, segment.before)
  );
  return {
    lastKept: await show(repository, kept, "last"),
    firstLeftOut: next === undefined
      ? null
      : await firstTransaction(repository, [next], subtract(next.gtids, gtids)),
  };
}

/** The first of `wanted` in the order of replay. */
export async function firstTransaction(
  repository: Repository,
  segments: readonly Segment[],
  wanted: GtidSet,
): Promise<ShownTransaction | null> {
  for await (const piece of piecesOf(repository, segments, wanted)) {
    return await show(repository, piece, "first");
  }
  return null;
}

async function show(
  repository: Repository,
  piece: StoredPiece | undefined,
  which: "first" | "last",
): Promise<ShownTransaction | null> {
  if (piece === undefined || !isReadable(piece, repository.recipients)) return null;
  try {
    for await (const { piece: { gtids }, file } of openPieces(repository, [piece])) {
      let found: Transaction | null = null;
      for (const transaction of file.transactions()) {
        if (holds(gtids, transaction)) found = transaction;
        if (found !== null && which === "first") break;
      }
      if (found === null) return null;
      return {
        gtid: gtidOf(found),
        at: found.at,
        statement: summarizeStatements(await statementsOf(file, found)),
      };
    }
  } catch (error) {
    // The restore may not need this piece. If it does, the replay reports it.
    if (!(error instanceof DamagedObject || error instanceof ColdObject)) throw error;
  }
  return null;
}
