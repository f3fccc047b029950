/** The `xenon backup` commands that open the repository themselves, so they work when the cluster is gone. */
import { type Config, repositorySettings } from "../../agent/config/config_shape.ts";
import { callPeer } from "../../agent/transport/rpc/calls.ts";
import type { RepositoryStatus } from "../../agent/schemas/backup.ts";
import { contentsOf } from "../../agent/operations/backup/overview.ts";
import { describeReason } from "../../backup/archive/choose_history.ts";
import { findTransactions, type Search } from "../../backup/archive/find.ts";
import { findOnServer } from "../../backup/archive/find_on_server.ts";
import { formatTime } from "../../backup/restore/target.ts";
import {
  type Catalog,
  type Damage,
  gapsOf,
  lineageOf,
  originOf,
  withDamage,
} from "../../backup/repository/catalog.ts";
import {
  CatalogReader,
  findDamage,
  isLarge,
  readCatalog,
  type Verified,
  verifyObjects,
} from "../../backup/repository/catalog_reader.ts";
import { type ColdListing, sampleColdData } from "../../backup/repository/cold_storage.ts";
import { observedClaim, runningOwner } from "../../backup/repository/ownership.ts";
import { type Drill, keys } from "../../backup/repository/records.ts";
import { Repository } from "../../backup/repository/repository.ts";
import type { RepositorySettings } from "../../backup/repository/settings.ts";
import { messageOf, plural } from "../../lib/text.ts";
import { emptySet, formatLine, type GtidSet, union } from "../../mysql/gtid.ts";
import { openCluster, readDeadlineMs } from "../calls/connect.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import type { Output } from "../output/formats.ts";
import { markerKey, retrievalAdvice } from "../../backup/repository/store.ts";
import type { CommandContext, Screen } from "../ports.ts";
import { resolveUnitEnd, resolveWhen } from "../when.ts";
import { damageAdvice } from "./damage_advice.ts";
import { findOutput, type TypedEnd } from "./find_output.ts";
import { summaryOf } from "./find_summary.ts";
import { replicationLogin } from "./primary_log.ts";
import { type FindOptions, type RepositoryFlags, settingsFor } from "./repository_options.ts";
import { optionalConfig } from "../lookup.ts";
import { applierErrorsOf } from "../../backup/restore/ranges.ts";
import { joinLines, withoutControls } from "../../agent/diagnosis/cluster/text.ts";
import { formatBytes } from "../../lib/units.ts";

export { differential } from "./differential.ts";
export { setup } from "./setup.ts";

const progressEveryMs = 5_000;

export async function list(context: CommandContext, flags: RepositoryFlags): Promise<Output> {
  const config = await optionalConfig(context, flags);
  const repository = await Repository.open(settingsFor(flags, config), {
    catalogOnly: true,
    withoutMarker: true,
  });
  reportMarker(context, repository);
  const { catalog, damage } = await checkedCatalog(repository);
  const { location } = repository;
  const status = config === null ? null : await statusOfAgent(context);
  return listOutput({
    location,
    catalog,
    damage,
    cold: await sampleColdData(repository.store, catalog, damage.cold),
    now: context.env.date(),
    status: status?.location === location ? status : null,
  });
}

export async function find(context: CommandContext, options: FindOptions): Promise<Output> {
  const config = await optionalConfig(context, options);
  const { search, typedEnd } = searchOf(options, context);
  // A repository that is named may belong to another cluster.
  const member = options.repository === undefined ? config : null;
  const archive = member !== null && repositorySettings(member) === null
    ? null
    : await searchArchive(context, settingsFor(options, config), search);
  const found = archive?.found ?? { matches: [], limited: false, damage: [], covered: emptySet };
  const sources = { catalog: archive?.catalog ?? null, since: search.since, typedEnd };
  if (member === null) return findOutput(found, { ...sources, primary: null }, context.env.date());
  try {
    const { connect, others } = await replicationLogin(context, member);
    const earlier = {
      members: () => Promise.resolve(others),
      before: (at: number) => precedingInArchive(sources.catalog, at),
    };
    const all = await findOnServer(connect, found, search, earlier);
    const summary = await summaryOf(context, { member, connect, earlier, archive }, search, all);
    return findOutput(all, { ...sources, primary: "searched", ...summary }, context.env.date());
  } catch (cause) {
    const primary = { problem: messageOf(cause) };
    if (archive !== null) return findOutput(found, { ...sources, primary }, context.env.date());
    throw new CommandError("Cannot search the primary's binary log", {
      cause,
      next: "see xenon status; the search needs root and a running agent on a member with MySQL, " +
        "or an archive with --repository",
    });
  }
}

function precedingInArchive(catalog: Catalog | null, at: number): GtidSet {
  const history = catalog?.histories.at(-1);
  if (!catalog || !history) return emptySet;
  const last = lineageOf(catalog, history).segments.findLast(({ firstAt }) => firstAt < at);
  return last ? union(originOf(catalog, history), last.before) : emptySet;
}

async function searchArchive(
  context: CommandContext,
  settings: RepositorySettings,
  search: Search,
) {
  const repository = await Repository.open(settings, { withoutMarker: true });
  reportMarker(context, repository);
  const { catalog } = await checkedCatalog(repository, { searchesLogs: true });
  const segments = catalog.segments.toSorted((a, b) =>
    a.history - b.history || (a.name < b.name ? -1 : 1)
  );
  return { repository, catalog, found: await findTransactions(repository, segments, search) };
}

function reportMarker({ env }: CommandContext, { markerProblem }: Repository): void {
  if (markerProblem !== null) env.report(`Warning: ${markerProblem}`);
}

async function checkedCatalog(repository: Repository, { searchesLogs = false } = {}) {
  const listed = await readCatalog(repository);
  const backups = listed.backups.filter((backup) => !(searchesLogs && isLarge(backup)));
  const damage = await findDamage(repository, listed, { backups });
  return { catalog: withDamage(listed, damage), damage };
}

function searchOf(options: FindOptions, { env }: CommandContext) {
  const { table, text, minRows, since, until, limit } = options;
  const now = env.date();
  let reportedAt = now;
  const progress = (bytesDone: number, bytesTotal: number, matches: number) => {
    if (env.date() - reportedAt < progressEveryMs) return;
    reportedAt = env.date();
    const total = bytesTotal === Infinity
      ? "of the binary log"
      : `of up to ${formatBytes(bytesTotal)}`;
    const searched = `${formatBytes(bytesDone)} ${total}`;
    const found = plural(matches, "match", "matches");
    env.report(`Searched ${searched}: ${found} so far. --since shortens the search`);
  };
  const typedEnd: TypedEnd = { at: until ? resolveWhen(until, now) : Infinity, lastMatchAt: null };
  const search: Search = {
    progress,
    table: table ?? null,
    text: text ?? null,
    minRows,
    limit,
    since: since === undefined ? 0 : resolveWhen(since, now),
    until: until === undefined ? Infinity : resolveUnitEnd(until, now),
    keeps(at) {
      if (at > typedEnd.at) typedEnd.lastMatchAt = Math.max(at, typedEnd.lastMatchAt ?? at);
      return at <= typedEnd.at;
    },
  };
  return { search, typedEnd };
}

async function statusOfAgent(context: CommandContext): Promise<RepositoryStatus | null> {
  const cluster = await openCluster(context).catch(() => null);
  if (cluster === null) return null;
  const deadlineMs = readDeadlineMs(context);
  const answer = await callPeer(cluster, cluster.local, {
    method: "backup.status",
    params: {},
    deadlineMs,
  });
  return "ok" in answer ? answer.ok.repository : null;
}

export async function claim(
  context: CommandContext,
  flags: RepositoryFlags,
  cluster: string,
): Promise<Outcome> {
  const settings = settingsFor(flags, await optionalConfig(context, flags));
  const repository = await Repository.open(settings, { catalogOnly: true });
  const record = await observedClaim(() => readCatalog(repository), cluster, context.env);
  if ("problem" in record) {
    throw new CommandError(`Cannot claim ${repository.location}: ${record.problem}`, {
      next: record.fix,
    });
  }
  await repository.write(keys.claim, record);
  return success(
    `The cluster ${cluster} owns ${repository.location}. Its retention now applies to all backups there\n`,
  );
}

export async function findRunningOwner(
  { env }: CommandContext,
  config: Config,
): Promise<string | null> {
  const options = { catalogOnly: true, withoutMarker: true };
  const repository = await Repository.open(settingsFor({}, config), options);
  return await runningOwner(() => readCatalog(repository), env);
}

export async function verify(context: CommandContext, flags: RepositoryFlags): Promise<Outcome> {
  const settings = settingsFor(flags, await optionalConfig(context, flags));
  using screen = await context.services.openScreen();
  const repository = await Repository.open(settings, { withoutMarker: true }).catch(
    async (error) => {
      const opened = await Repository.open(settings, { catalogOnly: true, withoutMarker: true });
      screen.line(`The keys are not checked. ${messageOf(error)}`);
      return opened;
    },
  );
  // First, because archiving waits for it and the verification may take hours.
  const hasMarker = await repairMarker(repository, screen);
  const catalog = await new CatalogReader(repository).read({ useIndex: false });
  const items = [...catalog.backups, ...catalog.segments];
  const total = items.reduce(
    (sum, item) => sum + item.storedBytes,
    0,
  );
  let objects = 0;
  let bytesDone = 0;
  let failed = 0;
  // One for each backup or segment, and kind of problem.
  const failures = new Map<string, Pick<Verified, "owner" | "isMissing" | "isCold">>();
  for await (const result of verifyObjects(repository, catalog)) {
    const { bytes, problem, warning, owner, isMissing, isCold } = result;
    if (screen.detached) {
      throw new CommandError("The verification was interrupted", { next: "run it again" });
    }
    objects++;
    if (problem !== null) {
      screen.line(problem);
      failed++;
      failures.set(`${owner} ${isMissing} ${isCold}`, result);
    }
    if (warning !== null) screen.line(warning);
    screen.progress(`Verified ${formatBytes(bytesDone += bytes)} of ${formatBytes(total)}`);
  }
  if (failed === 0) {
    if (repository.keyFile !== null) repository.assertKeysFor(items);
    if (!hasMarker) {
      throw new CommandError(`All objects except ${markerKey} are intact`, {
        next: "repeat the command with write access to the repository",
      });
    }
    return success(
      `Verified ${plural(objects, "object")} (${formatBytes(bytesDone)}): all intact\n`,
    );
  }
  const share = `${failed} of ${plural(objects, "object")}`;
  throw new CommandError(`${share} failed the verification`, {
    next: damageAdvice(catalog, [...failures.values()], settings.location.kind),
  });
}

/** False if the repository still has no usable marker. */
async function repairMarker(repository: Repository, screen: Screen): Promise<boolean> {
  if (repository.markerProblem === null) return true;
  try {
    await repository.rewriteMarker();
    screen.line(`Wrote ${markerKey} again, which was missing or damaged`);
    return true;
  } catch (error) {
    screen.line(`Cannot write ${markerKey} again: ${messageOf(error)}`);
    return false;
  }
}

interface Listing {
  readonly location: string;
  readonly catalog: Catalog;
  readonly damage: Damage;
  readonly cold?: ColdListing;
  readonly now: number;
  /** Null if no agent answered. */
  readonly status: RepositoryStatus | null;
}

export function listOutput({ location, catalog, damage, cold, now, status }: Listing): Output {
  const { backups, ranges, lastDrill } = contentsOf(catalog, now);
  const histories = catalog.histories.map((history) => {
    const { number, reason, createdAt } = history;
    return { number, reason, createdAt, gaps: formatLine(gapsOf(lineageOf(catalog, history))) };
  });
  const applierErrors = applierErrorsOf(catalog);
  const lines = [
    ...ranges.length === 0 ? ["Recoverable: nothing yet"] : [],
    ...histories.flatMap(({ number, reason, createdAt, gaps }) => [
      ...reason === "first"
        ? []
        : [`History ${number} started at ${formatTime(createdAt)} ${describeReason(reason)}`],
      ...ranges.filter(({ history }) => history === number)
        .flatMap(({ from, to, series, keys = [] }, index, all) => [
          ...series === all[index - 1]?.series ? [] : [`With MySQL ${series}:`],
          `Recoverable: ${formatTime(from)} to ${formatTime(to)} (history ${number})`,
          ...keys.map((key) => `  needs the key ${key}`),
        ]),
      ...gaps === "" ? [] : [`Gap in history ${number}: ${gaps}`],
    ]),
    ...backups.flatMap(({ name, excluded = [] }) =>
      excluded.length === 0 ? [] : [`The backup ${name} lacks the rows of ${excluded.join(", ")}`]
    ),
    ...backups.filter(({ baseDamaged }) => baseDamaged).map(({ name, base }) =>
      `The backup ${name} cannot be restored, because its base ${base} is missing or damaged`
    ),
    ...applierErrors.map((message) =>
      `Warning: ${message}; a restore past it may need a later backup`
    ),
    ...damage.objects.map((key) => `Missing or damaged: ${key}`),
    ...cold === undefined ? [] : coldLines(cold),
    `Last drill: ${lastDrill === null ? "none" : describeDrill(lastDrill)}`,
    ...status === null ? [] : statusLines(status),
  ];
  return {
    above: `Repository: ${location}\n`,
    table: {
      header: ["Backup", "Taken", "History", "Source", "Size", "Stored", "State", "Kind", "Base"],
      rows: backups.map((backup) => [
        backup.name,
        formatTime(backup.takenAt),
        String(backup.history),
        backup.source,
        formatBytes(backup.bytes),
        formatBytes(backup.storedBytes),
        stateOf(backup, cold),
        backup.monthly ? "monthly" : backup.kind,
        backup.base ?? "",
      ]),
    },
    below: joinLines(lines.map(withoutControls)),
    value: {
      location,
      backups: backups.map((backup) => ({
        ...backup,
        takenAt: formatTime(backup.takenAt),
        ...cold?.backups.has(backup.name) && { needsRetrieval: cold.backups.get(backup.name) },
      })),
      ranges: ranges.map(({ from, to, ...range }) => ({
        ...range,
        from: formatTime(from),
        to: formatTime(to),
      })),
      histories: histories.map((history) => ({
        ...history,
        createdAt: formatTime(history.createdAt),
      })),
      missingObjects: damage.objects,
      ...cold?.logs && {
        logsNeedRetrieval: {
          ...cold.logs,
          from: formatTime(cold.logs.from),
          to: formatTime(cold.logs.to),
        },
      },
      ...applierErrors.length > 0 && { applierErrors },
      lastDrill: lastDrill === null
        ? null
        : { ...lastDrill, endedAt: formatTime(lastDrill.endedAt) },
      lagSeconds: status?.lagSeconds ?? null,
    },
  };
}

function stateOf(
  backup: ReturnType<typeof contentsOf>["backups"][number],
  cold?: ColdListing,
): string {
  if (backup.damaged) return "DAMAGED";
  if (cold?.backups.has(backup.name)) return "COLD";
  return backup.excluded?.length ? "PARTIAL" : "ok";
}

function coldLines({ backups, logs }: ColdListing): readonly string[] {
  const lines = [...backups].map(([name, { directory, storageClass }]) =>
    `The backup ${name} needs ${directory}, which is in the storage class ${storageClass}`
  );
  if (logs !== null) {
    const times = `${formatTime(logs.from)} and ${formatTime(logs.to)}`;
    lines.push(`Binary logs between ${times} are in the storage class ${logs.storageClass}`);
  }
  return lines.length === 0
    ? []
    : [...lines, `Before a restore that needs them, ${retrievalAdvice}`];
}

function describeDrill({ endedAt, node, ok, seconds, message }: Drill): string {
  const result = ok ? "passed in" : "FAILED after";
  return `${formatTime(endedAt)} on ${node}, ${result} ${seconds} s: ${message}`;
}

function statusLines(
  { lagSeconds, error, running, lastBackupError, nextBackupAt }: RepositoryStatus,
): string[] {
  return [
    lagSeconds !== null && `Archive lag: ${lagSeconds} s`,
    error !== null && `Archiving fails: ${error}`,
    lastBackupError !== null && `The last backup failed on ${lastBackupError}`,
    running !== null && `Running: ${running.kind} on ${running.node} (job ${running.job})`,
    nextBackupAt !== null && `Next backup: ${formatTime(nextBackupAt)}`,
  ].filter((line) => line !== false);
}
