/**
 * Preflight checks of a rebuild: finds the primary, selects the donor and the method, and collects
 * every blocking problem in one list. Changes nothing on this node.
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
import { directoriesOf, type ServerVariables } from "../../mysql/server/server_variables.ts";
import {
  chooseMethod,
  type CopyChoice,
  type CopyControl,
  type CopyLimits,
  type CopyMethod,
  type CopyRequest,
} from "../physical/copy_method.ts";
import { chooseDonor, type DonorChoice, hasTrustedDonor, isSuspect } from "../physical/donor.ts";
import { fixedProblems } from "../physical/fixed_settings.ts";
import type { Inventory } from "../physical/inventory.ts";
import { inventoryProblems } from "../physical/copy_losses.ts";
import {
  type JobDirectories,
  jobDirectories,
  mountPointProblem,
} from "../files/work_directories.ts";
import { clusterProblems, continueAloneRemedy, mixedVersionsProblem } from "./cluster_problems.ts";
import type { RebuildCheckpoint } from "./checkpoint.ts";
import { targetOf, workOf } from "../files/moves.ts";
import { whyWritable } from "../files/first_start.ts";
import type { ClusterState, Host, LocalNode, Ticker } from "../job/ports.ts";
import type { Directories, Owner } from "../files/directories.ts";
import { hasTablespaces, tablespaceLocations } from "../files/tablespaces.ts";
import { plural } from "../../lib/text.ts";
import { findHostFiles, keeping } from "../files/host_files.ts";
import {
  belongs,
  contentProblem,
  type DataLocation,
  locationsOf,
  mayHoldData,
  pathProblem,
  realLocations,
  realPathOf,
} from "../files/locations.ts";
import { rebuildCommand, unknownClusterProblem } from "./new_host.ts";
import { discardProblems, spaceProblems } from "./space.ts";

export interface RebuildRequest {
  readonly from: string | null;
  readonly method: CopyChoice;
  /** Proceed even if transactions would be lost or cannot be counted, or the quorum is at risk. */
  readonly force: boolean;
  readonly dryRun: boolean;
  /** Delete the old data before the copy, for a disk that cannot hold both. */
  readonly discardOld?: boolean;
  /** Started by `xenon join`. */
  readonly joining?: boolean;
  /** Started by the agent: stricter checks, but no limit on unacknowledged local transactions. */
  readonly automatic: boolean;
}

/** The replicas and binary log readers of this server that are not members. */
export interface RebuildReaders {
  /** Names those that need another source, with the statements for it. */
  readonly warning: string | null;
  /** Makes the status warn about them. Call it once the server has stopped. */
  record(discarded: GtidSet | null): Promise<void>;
}

export interface RebuildOptions {
  readonly host: Host;
  readonly directories: Directories;
  readonly ticker: Ticker;
  /** In order of preference. */
  readonly methods: readonly CopyMethod[];
  readonly limits: CopyLimits;
  /** A manual rebuild discards at most this many errant transactions. */
  readonly localTransactionsMax: number;
  /** The configured data directory; null if only the server's options define it. */
  readonly configuredDirectory: string | null;
  readonly keepOld: boolean;
  /** Describes the accounts and definitions that this server has and the primary lacks. */
  readonly extraObjects?: () => Promise<readonly string[]>;
  readonly findReaders?: () => Promise<RebuildReaders | null>;
  /** For `cluster follow`: this node is the primary, and the donor is outside its cluster. */
  readonly seeds?: boolean;
  /** Unix time in milliseconds, for mysqld-auto.cnf. */
  readonly date: () => number;
  readonly markSuspect: (serverUuid: string, donor: string) => Promise<void>;
  /** Looks for rows that only this server has; `Host.local` then shows the result. */
  readonly compareOwnData?: (request: RebuildRequest, control: CopyControl) => Promise<void>;
  /** Replaces what the agent knew of the old data's unlogged writes with the donor's. */
  readonly inheritUnlogged?: (
    serverUuid: string,
    unlogged: RebuildCheckpoint["unlogged"],
  ) => Promise<void>;
}

interface CheckOptions extends RebuildOptions {
  readonly request: RebuildRequest;
  readonly job: number;
  readonly control: CopyControl;
}

export interface Checked {
  readonly checkpoint: RebuildCheckpoint;
  readonly method: CopyMethod;
  /** Transactions that the primary lacks; null if they cannot be determined. */
  readonly extra: GtidSet | null;
  readonly oldData: readonly string[];
  readonly primary: string | undefined;
  /** Commits wait for this node, and block the copy until writes are suspended. */
  readonly needsSuspension: boolean;
}

export type CheckResult =
  | { readonly kind: "ready"; readonly checked: Checked }
  | { readonly kind: "problems"; readonly problems: readonly string[] };

/**
 * Runs all checks that are independent of each other, so that one problem does not hide another.
 * `skipped` are the donors that earlier checks have found unsuitable.
 */
export async function checkRebuild(
  options: CheckOptions,
  skipped: readonly string[] = [],
): Promise<CheckResult> {
  const { host, request, control } = options;
  const objects = await options.extraObjects?.() ?? [];
  const [{ local, cluster }, found] = await Promise.all([
    readClusterState(options),
    findLocations(options),
  ]);
  const knowsCluster = cluster.voters.length > 0 || cluster.leader !== null;
  if (!knowsCluster && request.from === null) {
    const problem = await unknownClusterProblem(host, { ...local, ...found });
    return { kind: "problems", problems: [problem, ...found.problems] };
  }
  if (cluster.leader !== null) control.report(`Primary: ${cluster.leader.id}`, "detail");
  else if (knowsCluster) control.report("The cluster has no primary");
  const members = cluster.members.filter(({ id }) => !skipped.includes(id));
  const from = skipped.length === 0 ? request.from : null;
  const choice = chooseDonor(members, { self: host.self, from });
  if (choice.kind === "donor") control.report(`Donor: ${choice.donor.id} (${choice.why})`);
  const extra = errantTransactions(local, cluster);
  const problems = [
    ...options.seeds ? [] : clusterProblems(options, { local, cluster }),
    ...(choice.kind === "none" ? choice.problems : []),
    ...found.problems,
    ...request.discardOld && found.holdsData
      ? discardProblems(host.self, { local, cluster, extra, force: request.force })
      : [],
    ...knowsCluster || choice.kind === "donor"
      ? await errantProblems(options, { local, extra, empty: !found.holdsData, cluster })
      : [],
    ...found.holdsData ? objectProblems(options, objects) : [],
  ];
  if (choice.kind === "none" || found.locations.length === 0) return { kind: "problems", problems };
  const { id } = choice.donor;
  const copy = await checkCopy(options, { choice, cluster, found, local, extra, objects });
  const { draft, method, unusable, unsuitable } = copy;
  problems.push(...copy.problems);
  // A new host names a donor only to find the cluster.
  const isNamed = request.from !== null && cluster.member;
  const others = members.filter((member) => member.id !== id);
  if (unsuitable && !isNamed && problems.length === 0 && hasTrustedDonor(others, host.self)) {
    control.report(`${unsuitable.message}: trying another donor`);
    return await checkRebuild(options, [...skipped, id]);
  }
  problems.push(...unusable, ...await spaceProblems(options.directories, draft, request));
  if (method === null || problems.length > 0) return { kind: "problems", problems };
  for (const link of found.links) {
    control.report(
      `warning: the rebuild replaces the symbolic link ${link}; its target is not removed`,
    );
  }
  const checkpoint = { ...draft, method: method.name };
  const needsSuspension = cluster.suspendable === true;
  const checked = { checkpoint, method, extra, oldData: found.oldData, needsSuspension };
  return { kind: "ready", checked: { ...checked, primary: cluster.leader?.id } };
}

/**
 * What a rebuild of this node would be refused for, even as a replica with nothing to lose. A member
 * without another donor stands for a new host like itself. The methods' checks must change nothing.
 */
export async function forecastRebuild(
  given: RebuildOptions,
  { cluster, found }: Pick<Findings, "cluster" | "found">,
  control: CopyControl,
): Promise<readonly string[]> {
  if (cluster.hasMixedVersions) return [mixedVersionsProblem];
  const request = {
    from: null,
    method: "auto",
    force: false,
    dryRun: true,
    automatic: false,
  } as const;
  const options = { ...given, request, control, job: 0 };
  const { self } = given.host;
  let choice = chooseDonor(cluster.members, { self, from: null });
  if (choice.kind === "none") choice = chooseDonor(cluster.members, { self: "", from: null });
  if (choice.kind === "none") return choice.problems;
  if (found.locations.length === 0) return found.problems;
  const findings = { choice, cluster, found, local: given.host.local(), extra: null, objects: [] };
  const { problems, unusable, unsuitable } = await checkCopy(options, findings);
  const all = [...found.problems, ...problems];
  const others = cluster.members.filter(({ id }) => id !== choice.donor.id);
  return unsuitable && all.length === 0 && hasTrustedDonor(others, self)
    ? await forecastRebuild(given, { cluster: { ...cluster, members: others }, found }, control)
    : [...all, ...unusable];
}

interface Findings {
  readonly choice: DonorChoice & { readonly kind: "donor" };
  readonly cluster: ClusterState;
  readonly found: FoundLocations;
  readonly local: LocalNode;
  readonly extra: GtidSet | null;
  readonly objects: readonly string[];
}

/** Whether this host can copy the donor, and run a server on the copy. */
async function checkCopy(options: CheckOptions, findings: Findings) {
  const { host, control, directories } = options;
  const { choice: { donor: { id, status } }, cluster, found, local } = findings;
  const [dataBytes, settings, inventory] = await Promise.all([
    host.dataBytes(id, control),
    host.fixedSettings(id),
    host.inventory(id, control),
  ]);
  const external = await tablespaceLocations(
    directories,
    found.variables,
    found.locations[0]?.directory ?? "",
    inventory?.externalFiles ?? [],
  );
  // `join` suspends the writes itself, after a dry run.
  const isUnblocked = cluster.suspendable || options.request.joining && options.request.dryRun;
  const problems = [
    ...fixedProblems({ of: id, settings }, found.variables),
    ...await gtidModeProblems(options, found, local),
    whyWritable(status?.version ?? "", found.variables),
    ...external.problems,
    inventory?.blocked === true && !isUnblocked ? blockedProblem(id, cluster) : null,
  ].filter((problem) => problem !== null);
  const locations = [...found.locations, ...external.locations];
  const named = await jobDirectories(directories, locations, options.job);
  const all = { ...findings, dataBytes, named, found: { ...found, locations } };
  const draft = initialCheckpoint(options, all);
  const { problems: unusable, ...chosen } = await methodFor(options, draft, inventory);
  return { ...chosen, draft, problems, unusable };
}

function objectProblems(
  { request, control }: CheckOptions,
  objects: readonly string[],
): readonly string[] {
  if (objects.length === 0) return [];
  const found = `may have the only copy of ${objects.join("; ")}`;
  if (request.discardOld && !request.force) {
    return [
      `This node ${found}: copy what is needed to the primary as "xenon doctor" describes, ` +
      "or use --force to delete it",
    ];
  }
  const outcome = request.discardOld ? "deleted" : "kept";
  control.report(`warning: this node ${found}. The old data will be ${outcome}`);
  return [];
}

function methodFor(
  { request, control, methods, limits, seeds }: CheckOptions,
  draft: RebuildCheckpoint,
  inventory: Inventory | null,
) {
  return chooseMethod(
    methods,
    request.method,
    async (candidate) => [
      ...inventory === null ? [] : inventoryProblems(inventory, {
        method: candidate.name,
        purpose: "rebuild",
        seeds,
        discardsOld: draft.discard !== undefined,
        version: draft.donor.version,
      }),
      ...await candidate.check(copyRequestOf(draft, limits), control),
    ],
  );
}

/** After a long preflight or wait, the cluster may no longer be the one that was checked. */
export async function recheck(options: CheckOptions, checked: Checked): Promise<readonly string[]> {
  const { local, cluster } = await readClusterState(options);
  const extra = errantTransactions(local, cluster);
  const isKnown = checked.extra === null || (extra !== null && contains(checked.extra, extra));
  return isKnown && cluster.leader?.id === checked.primary
    ? clusterProblems(options, { local, cluster })
    : ["The primary or this server has changed since the checks: run the command again"];
}

/** Without GTIDs, local transactions cannot be detected, and the copy could not replicate. */
async function gtidModeProblems(
  { directories }: CheckOptions,
  { variables, locations }: FoundLocations,
  { alive }: LocalNode,
): Promise<readonly string[]> {
  const mode = variables.get("gtid_mode") ?? "ON";
  if (mode === "ON") return [];
  // The variables of a stopped server do not include the persisted ones.
  const persisted = alive
    ? null
    : await directories.read(`${locations[0]?.directory}/mysqld-auto.cnf`);
  return persisted?.includes('"gtid_mode"') ? [] : [
    `gtid_mode is ${mode} on this host, so the copy could not replicate: set gtid_mode and ` +
    "enforce_gtid_consistency to ON in the option file, and restart MySQL",
  ];
}

function blockedProblem(donor: string, cluster: ClusterState): string {
  const alone = continueAloneRemedy(cluster);
  const restore = cluster.voters.length > 2 ? 'restore it with "xenon join --replace", or ' : "";
  const remedy = alone === null
    ? 'bring another replica back, or see "xenon why"'
    : restore + alone;
  return `Commits on ${donor} are waiting for a replica, which blocks any copy of it: ${remedy}`;
}

/** Reads this node before the primary; see `errantTransactions`. */
async function readClusterState({ host, request }: CheckOptions) {
  const local = await freshLocal(host);
  return { local, cluster: await host.cluster(request.from) };
}

/**
 * The agent's view of this node with a freshly read GTID set, so that transactions committed since
 * the last poll are included. If the server does not respond, the set is unknown.
 */
async function freshLocal(host: Host): Promise<LocalNode> {
  const local = host.local();
  if (local.position === null) return local;
  try {
    const position = formatLine(union(parse(local.position), parse(await host.executed())));
    return { ...local, position };
  } catch {
    return { ...local, position: null };
  }
}

export function copyRequestOf(checkpoint: RebuildCheckpoint, limits: CopyLimits): CopyRequest {
  const { donor, owner } = checkpoint;
  const rebuild = { inPlace: true, externalTablespaces: hasTablespaces(checkpoint) };
  return {
    donor,
    target: targetOf(checkpoint),
    workDirectory: workOf(checkpoint),
    owner,
    limits,
    ...rebuild,
  };
}

/**
 * Transactions that the primary lacks. This node was read first, so new writes do not show up here.
 */
function errantTransactions(local: LocalNode, cluster: ClusterState): GtidSet | null {
  if (local.position === null || cluster.leader === null || local.binlogClosed) return null;
  if (local.reusedGtids) return parse(local.position);
  return subtract(parse(local.position), parse(cluster.leader.executed));
}

async function errantProblems(
  { host, request, localTransactionsMax, control }: CheckOptions,
  findings: {
    readonly local: LocalNode;
    readonly cluster: ClusterState;
    readonly extra: GtidSet | null;
    readonly empty: boolean;
  },
): Promise<readonly string[]> {
  const { extra, empty, local } = findings;
  if (empty) return [];
  const force = findings.cluster.member
    ? "use --force"
    : `run "${rebuildCommand(request.from, true)}"`;
  if (local.unloggedWrites !== undefined && (!request.force || request.discardOld)) {
    return [
      `${local.unloggedWrites}. To give up those changes, use --force without --discard-old, ` +
      "which keeps the old data",
    ];
  }
  if (extra === null) {
    if (request.force) return [];
    if (local.onlyCopy !== null) return [local.onlyCopy];
    const why = local.alive ? "the cluster has no primary" : "MySQL on this node is not responding";
    return [
      `Cannot check this node for errant transactions because ${why}: ` +
      `fix that, or ${force}, which keeps the old data`,
    ];
  }
  if (isEmpty(extra)) return [];
  const number = count(extra);
  const here = `This node has ${plural(number, "transaction")} that the primary lacks`;
  control.report(`${here}: ${formatLine(extra)}`);
  const problems: string[] = [];
  if (local.onlyCopy !== null && !request.force) problems.push(`${local.onlyCopy}, or use --force`);
  const forced = await host.forcedShutdown().catch((error) => (error as Error).message);
  if (forced !== null && !request.force) {
    problems.push(
      `Transactions that the primary lacks may have been acknowledged to clients (${forced}): ` +
        "review them, then use --force",
    );
  }
  if (!request.automatic && !request.force && number > BigInt(localTransactionsMax)) {
    problems.push(
      `${here}, but backup.max-allowed-local-trx-count is ` +
        `${localTransactionsMax}: ${force}, which saves them to files first`,
    );
  }
  return problems;
}

function initialCheckpoint(
  { keepOld, request }: CheckOptions,
  findings: Findings & { readonly dataBytes: number | null; readonly named: JobDirectories },
): RebuildCheckpoint {
  const { choice, cluster, found, local, extra, dataBytes, named } = findings;
  const { id } = choice.donor;
  const hasMore = local.extraRows === true || local.uncompared === true ||
    findings.objects.length > 0;
  const { mysql = { host: "", port: 0 }, version = "", executed = "" } = choice.donor.status ?? {};
  return {
    phase: "checking",
    method: "clone",
    donor: { id, mysql, version, dataBytes },
    // A commit that is waiting for an acknowledgement is not in a copy of the primary; it arrives
    // by replication.
    wanted: cluster.leader === null || cluster.leader.id === id
      ? executed
      : cluster.leader.executed,
    locations: found.locations,
    binaryLog: directoriesOf(found.variables)?.binaryLog ?? null,
    owner: found.owner,
    ...named,
    ran: local.running,
    // Data that could not be checked for errant transactions is never deleted.
    keepOld: ((keepOld || hasMore) && !request.discardOld) ||
      local.reusedGtids === true ||
      local.unloggedWrites !== undefined ||
      (extra === null && found.holdsData),
    ...request.discardOld && found.holdsData && { discard: "planned" as const },
    ...request.joining && { joining: true },
    member: cluster.member,
    suspect: isSuspect(cluster.members, id),
    ...choice.donor.status?.unlogged && { unlogged: choice.donor.status.unlogged },
    gtids: null,
  };
}

export interface FoundLocations {
  readonly locations: readonly DataLocation[];
  /** Directories that contain server files. */
  readonly oldData: readonly string[];
  /** False if none of them can contain a transaction. */
  readonly holdsData: boolean;
  /** Symbolic links in the data directory that the copy replaces. */
  readonly links: readonly string[];
  readonly owner: Owner;
  readonly variables: ServerVariables;
  readonly problems: readonly string[];
}

/** Locates the server's files from its variables, with symbolic links resolved. */
export async function findLocations(
  { host, directories, configuredDirectory }: RebuildOptions,
): Promise<FoundLocations> {
  const variables = await host.variables().catch((error) => error as Error);
  if (variables instanceof Error) return notFound(variables.message);
  const owner = await directories.ownerNamed(variables.get("user"));
  const named = directoriesOf(variables);
  if (named === null) {
    return notFound("The data directory is unknown: set datadir in the server's option file");
  }
  const real = await realLocations(directories, locationsOf(named));
  const data = real[0]?.directory ?? named.data;
  const problems: (string | null)[] = [];
  if (configuredDirectory !== null && await realPathOf(directories, configuredDirectory) !== data) {
    problems.push(
      `backup.backupdir is "${configuredDirectory}", but the server's datadir is "${named.data}": ` +
        "make them match",
    );
  }
  const { kept, expected, links } = await findHostFiles(directories, real, variables);
  const locations = keeping(real, kept);
  const logIndex = await realPathOf(directories, named.binaryLog?.index ?? "");
  const oldData: string[] = [];
  let holdsData = false;
  for (const location of locations) {
    const { directory, role } = location;
    const names = await directories.list(directory) ?? [];
    problems.push(
      pathProblem(directory, role),
      role === "data"
        ? contentProblem(directory, names.filter((name) => !expected.includes(name)), logIndex)
        : null,
      await mountPointProblem(directories, location),
    );
    if (names.some((name) => belongs(location, name))) oldData.push(directory);
    holdsData ||= names.some((name) => mayHoldData(location, name));
  }
  return {
    locations,
    oldData,
    holdsData,
    links,
    variables,
    problems: problems.filter((problem) => problem !== null),
    owner: await directories.owner(data) ?? owner,
  };
}

function notFound(problem: string): FoundLocations {
  const none = { locations: [], oldData: [], holdsData: false, links: [] };
  return { ...none, owner: { uid: 0, gid: 0 }, variables: new Map(), problems: [problem] };
}
