/**
 * Steps S1 to S3 of a rebuild: who leads, who is copied, and everything that speaks against it, in one
 * list. Nothing of the node is touched here.
 */
import {
  contains,
  count,
  formatLine,
  type GtidSet,
  isEmpty,
  parse,
  subtract,
  union,
} from "../../mysql/gtid.ts";
import { directoriesOf } from "../../mysql/server/server_variables.ts";
import type {
  CopyChoice,
  CopyControl,
  CopyLimits,
  CopyMethod,
  CopyRequest,
} from "../copy_method.ts";
import { chooseDonor, type DonorCandidate, type DonorChoice } from "../donor.ts";
import { fixedProblems } from "../fixed_settings.ts";
import type { Inventory } from "../inventory.ts";
import { inventoryProblems } from "../inventory_checks.ts";
import { type JobDirectories, jobDirectories } from "../files/job_directories.ts";
import type { RebuildCheckpoint } from "./checkpoint.ts";
import { targetOf, workOf } from "../files/moves.ts";
import { whyWritable } from "./persisted.ts";
import type { Directories, Host, LocalNode, Survey } from "../ports.ts";
import { findLocations, type FoundLocations } from "./locations.ts";
import { hasTablespaces, tablespaceLocations } from "../files/tablespaces.ts";
import { plural } from "../../lib/plural.ts";

/** What the operator asked for. */
export interface RebuildRequest {
  readonly from: string | null;
  readonly method: CopyChoice;
  /** Goes on although transactions would be lost, cannot be counted, or the quorum is at stake. */
  readonly force: boolean;
  readonly dryRun: boolean;
  /** Begun by the agent itself: stricter, and without a limit on transactions nobody acknowledged. */
  readonly automatic: boolean;
}

export interface CheckOptions {
  readonly host: Host;
  readonly folders: Directories;
  /** The methods of this host, the one that is preferred first. */
  readonly methods: readonly CopyMethod[];
  readonly limits: CopyLimits;
  readonly wish: RebuildRequest;
  readonly job: number;
  /** A rebuild by hand throws away at most so many transactions that exist only here. */
  readonly localTransactionsMax: number;
  /** The data folder that the configuration names; null where it leaves that to the server. */
  readonly configuredFolder: string | null;
  readonly keepOld: boolean;
  readonly control: CopyControl;
}

export interface Checked {
  readonly memo: RebuildCheckpoint;
  readonly method: CopyMethod;
  /** Transactions that exist only here; empty, or null while nobody can count them. */
  readonly extra: GtidSet | null;
  readonly oldData: readonly string[];
}

/** What all checks found: the way to go, or all problems with it. */
export type CheckResult =
  | { readonly kind: "ready"; readonly checked: Checked }
  | { readonly kind: "problems"; readonly problems: readonly string[] };

/** Room for what a data folder needs besides its files, and for the writes during the copy. */
const spareBytes = 512 * 1024 * 1024;

/** Looks at everything. A problem never hides another, as far as they can be seen apart. */
export async function checkRebuild(options: CheckOptions): Promise<CheckResult> {
  const { host, wish, control } = options;
  const [{ local, survey }, found] = await Promise.all([
    lookAround(options),
    findLocations(options),
  ]);
  control.say(`S1 ${survey.leader === null ? "nobody leads now" : `${survey.leader.id} leads`}`);
  const choice = chooseDonor(survey.members, { self: host.self, from: wish.from });
  if (choice.kind === "donor") control.say(`S2 the donor is ${choice.donor.id}: ${choice.why}`);
  const extra = extraOf(local, survey);
  const problems = [
    ...clusterProblems(options, { local, survey }),
    ...(choice.kind === "none" ? choice.problems : []),
    ...found.problems,
    ...await extraProblems(options, { local, extra, empty: !found.holdsData }),
  ];
  if (choice.kind === "none" || found.places.length === 0) return { kind: "problems", problems };
  const { id } = choice.donor;
  const [dataBytes, settings, inventory] = await Promise.all([
    host.dataBytes(id),
    host.fixedSettings(id),
    host.inventory(id),
  ]);
  problems.push(...fixedProblems({ of: id, settings }, found.variables));
  const open = whyWritable(choice.donor.seen?.version ?? "", found.variables);
  if (open !== null) problems.push(open);
  const external = await tablespaceLocations(options.folders, {
    variables: found.variables,
    data: found.places[0]?.folder ?? "",
    donorFiles: inventory?.externalFiles ?? [],
  });
  problems.push(...external.problems);
  if (inventory?.blocked === true) problems.push(blockedProblem(id, host.self, survey));
  const places = [...found.places, ...external.places];
  const named = await jobDirectories(options.folders, places, options.job);
  const seen = { choice, survey, found: { ...found, places }, local, extra, dataBytes, named };
  const draft = memoOf(options, seen);
  const copying = await copyProblems(options, draft, inventory);
  if (copying.kind === "problems" || problems.length > 0) {
    const more = copying.kind === "problems" ? copying.problems : [];
    return { kind: "problems", problems: [...problems, ...more] };
  }
  for (const link of found.links) {
    control.say(
      `warning: the copy replaces the symbolic link ${link}, whose target is not removed`,
    );
  }
  const { method } = copying;
  const memo = { ...draft, method: method.name };
  return { kind: "ready", checked: { memo, method, extra, oldData: found.oldData } };
}

/** With one voter less the primary may need no acknowledgement. A witness must leave before a server can. */
function blockedProblem(donor: string, self: string, { members }: Survey): string {
  const leaving = members.find(({ seen }) => seen?.role === "WITNESS")?.id ?? self;
  return `Commits on ${donor} wait for a replica, and no copy can finish before they do: bring ` +
    `another replica back, or run "xenon cluster remove ${leaving} --wait" on the primary, rebuild ` +
    `with --from=${donor}, and add ${leaving} again`;
}

/** The node is read before the leader: see `extraOf`. */
async function lookAround({ host, wish }: CheckOptions) {
  const local = await freshLocal(host);
  return { local, survey: await host.survey(wish.from) };
}

/**
 * The node as its agent last saw it, with the set that its server holds right now: what was born since
 * that look must not go unseen. A server that does not say it leaves the set unknown.
 */
async function freshLocal(host: Host): Promise<LocalNode> {
  const seen = host.local();
  if (seen.held === null) return seen;
  try {
    const held = formatLine(union(parse(seen.held), parse(await host.executed())));
    return { ...seen, held };
  } catch {
    return { ...seen, held: null };
  }
}

/** The wish that goes to the copy method. */
export function copyRequestOf(memo: RebuildCheckpoint, limits: CopyLimits): CopyRequest {
  const { donor, owner } = memo;
  const rebuild = { inPlace: true, externalTablespaces: hasTablespaces(memo) };
  return { donor, target: targetOf(memo), workFolder: workOf(memo), owner, limits, ...rebuild };
}

/** What only this node has, by what the leader has. The node is read first, so growth is no alarm. */
function extraOf(local: LocalNode, survey: Survey): GtidSet | null {
  if (local.held === null || survey.leader === null) return null;
  return subtract(parse(local.held), parse(survey.leader.executed));
}

function clusterProblems(
  { host, wish }: CheckOptions,
  { local, survey }: { readonly local: LocalNode; readonly survey: Survey },
): readonly string[] {
  const problems: string[] = [];
  const { members, voters, quorum } = survey;
  if (local.role === "LEADER" || survey.leader?.id === host.self) {
    problems.push(
      `This node leads: hand over first with "xenon raft trytoleader" on another node`,
    );
  }
  const others = members.filter(({ id, seen }) =>
    id !== host.self && voters.includes(id) && isHealthy(seen, local)
  );
  const matters = wish.automatic || (local.follows && voters.includes(host.self) && !wish.force);
  if (matters && others.length < quorum) {
    problems.push(
      `Only ${plural(others.length, "other voter is", "other voters are")} healthy and ` +
        `${quorum} are needed to elect a leader: ` +
        "bring the others back first, or use --force",
    );
  }
  const before = members.find(({ id, seen }) => id < host.self && seen?.role === "INVALID");
  if (wish.automatic && before !== undefined) {
    problems.push(`${before.id} is INVALID too and is rebuilt first`);
  }
  const rebuilding = members.filter(({ id, seen }) => id !== host.self && busy(seen));
  if (rebuilding.length > 0 && !wish.force) {
    const ids = rebuilding.map(({ id }) => id).join(", ");
    problems.push(`${ids} is being rebuilt or copied: wait for its end, or use --force`);
  }
  return problems;
}

/** Does this voter count in an election, and acknowledge where this node would no longer do it? */
function isHealthy(seen: DonorCandidate["seen"], { follows }: LocalNode): boolean {
  if (seen === null || seen.role === "WITNESS") return seen !== null;
  if (!seen.alive) return false;
  return seen.role === "LEADER" || (seen.role === "FOLLOWER" && (seen.replicates || !follows));
}

function busy(seen: DonorCandidate["seen"]): boolean {
  return seen !== null && seen.backup !== "NONE";
}

async function extraProblems(
  { host, wish, localTransactionsMax, control }: CheckOptions,
  seen: { readonly local: LocalNode; readonly extra: GtidSet | null; readonly empty: boolean },
): Promise<readonly string[]> {
  const { extra, empty, local } = seen;
  if (empty) return [];
  if (extra === null) {
    if (wish.force) return [];
    const why = local.alive ? "nobody leads" : "its MySQL does not answer";
    return [
      `The transactions that exist only here cannot be counted as ${why}: ` +
      "put that right, or use --force, which keeps the old data",
    ];
  }
  if (isEmpty(extra)) return [];
  const number = count(extra);
  const here = plural(number, "transaction exists only here", "transactions exist only here");
  control.say(`${here}: ${formatLine(extra)}`);
  const problems: string[] = [];
  if (local.onlyCopy !== null && !wish.force) problems.push(`${local.onlyCopy}, or use --force`);
  const forced = await host.forcedShutdown().catch((error) => (error as Error).message);
  if (forced !== null && !wish.force) {
    problems.push(
      `Transactions that exist only here may have been acknowledged to clients (${forced}): ` +
        "look at them, then use --force",
    );
  }
  if (!wish.automatic && !wish.force && number > BigInt(localTransactionsMax)) {
    problems.push(
      `${here}, and backup.max-allowed-local-trx-count allows ` +
        `${localTransactionsMax}: use --force, which saves them to files first`,
    );
  }
  return problems;
}

function memoOf(
  { keepOld }: CheckOptions,
  seen: {
    readonly choice: DonorChoice & { readonly kind: "donor" };
    readonly survey: Survey;
    readonly found: FoundLocations;
    readonly local: LocalNode;
    readonly extra: GtidSet | null;
    readonly dataBytes: number | null;
    readonly named: JobDirectories;
  },
): RebuildCheckpoint {
  const { choice, survey, found, local, extra, dataBytes, named } = seen;
  const { id } = choice.donor;
  const { mysql = { host: "", port: 0 }, version = "", executed = "" } = choice.donor.seen ?? {};
  return {
    phase: "checking",
    method: "clone",
    donor: { id, mysql, version, dataBytes },
    // A commit that waits for an acknowledgement is in no copy of the leader; it follows by replication.
    wanted: survey.leader === null || survey.leader.id === id ? executed : survey.leader.executed,
    places: found.places,
    binaryLog: directoriesOf(found.variables)?.binaryLog ?? null,
    owner: found.owner,
    ...named,
    ran: local.running,
    // What nobody could look into is not thrown away.
    keepOld: keepOld || (extra === null && found.holdsData),
    member: survey.member,
    gtids: null,
  };
}

type Copying =
  | { readonly kind: "method"; readonly method: CopyMethod }
  | { readonly kind: "problems"; readonly problems: readonly string[] };

/** The first method that nothing speaks against; else what speaks against each of them. */
async function copyProblems(
  options: CheckOptions,
  memo: RebuildCheckpoint,
  inventory: Inventory | null,
): Promise<Copying> {
  const { methods, wish, control, limits } = options;
  const wanted = methods.filter(({ name }) => wish.method === "auto" || name === wish.method);
  const space = await spaceProblems(options, memo);
  const problems: string[] = [];
  for (const method of wanted) {
    const kind = { method: method.name, purpose: "rebuild" } as const;
    const found = [
      ...inventory === null ? [] : inventoryProblems(inventory, kind),
      ...await method.check(copyRequestOf(memo, limits), control),
    ];
    if (found.length === 0) {
      return space.length === 0
        ? { kind: "method", method }
        : { kind: "problems", problems: space };
    }
    problems.push(...found.map((problem) => `${method.name}: ${problem}`));
  }
  if (wanted.length === 0) problems.push(`This agent has no method "${wish.method}"`);
  return { kind: "problems", problems: [...problems, ...space] };
}

/** The old data stays until the new server is verified, so the copy needs all its room besides. */
async function spaceProblems(
  { folders }: CheckOptions,
  memo: RebuildCheckpoint,
): Promise<readonly string[]> {
  const { dataBytes, id } = memo.donor;
  const folder = memo.places[0]?.folder ?? "";
  const free = await folders.freeBytes(folder);
  const needed = (dataBytes ?? 0) + spareBytes;
  if (free >= needed) return [];
  const megabytes = (bytes: number) => `${Math.ceil(bytes / 1_048_576)} MB`;
  return [
    `The copy of ${id} needs ${megabytes(needed)} beside the old data, and "${folder}" has ` +
    `${megabytes(free)} free: make room there`,
  ];
}

/** Does the new server have what the donor had before the copy? Null when it does. */
export function missingFrom(executed: string, wanted: string): string | null {
  const lacking = subtract(parse(wanted), parse(executed));
  return contains(parse(executed), parse(wanted)) ? null : formatLine(lacking);
}
