/** Runs `xenon backup`. Reading commands go straight to the repository, so they work when the cluster is gone. */
import type { RepositoryStatus } from "../../agent/base/schemas/backup.ts";
import { findTransactions } from "../../backup/archive/find.ts";
import { withDamage } from "../../backup/repository/catalog.ts";
import {
  CatalogReader,
  findDamage,
  readCatalog,
  verifyObjects,
} from "../../backup/repository/catalog_reader.ts";
import { claimFor } from "../../backup/repository/ownership.ts";
import { keys } from "../../backup/repository/records.ts";
import { Repository } from "../../backup/repository/repository.ts";
import type { RepositorySettings } from "../../backup/repository/settings.ts";
import { messageOf, plural } from "../../lib/text.ts";
import { refusedBy, unreachableAgent } from "../calls/gather.ts";
import { changeDeadlineMs, factsDeadlineMs, openCluster } from "../calls/open.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import { formatBytes } from "../jobs/lines.ts";
import { followJob } from "../jobs/run.ts";
import type { CommonOptions } from "../options.ts";
import { printFacts } from "../output/facts.ts";
import type { CommandContext } from "../ports.ts";
import { resolveWhen } from "../when.ts";
import type { BackupCommand, FindRequest } from "./command.ts";
import { optionalConfig, settingsFor } from "./open_repository.ts";
import { findFacts, listFacts } from "./show.ts";
import { callPeer, isUnreachable } from "../../agent/base/schemas/calls.ts";

const progressEveryMs = 5_000;

export async function runBackup(command: BackupCommand, around: CommandContext): Promise<Outcome> {
  if (!("flags" in command)) return await startJob(command, around);
  const { world } = around;
  const config = await optionalConfig(world, command.common);
  const settings = settingsFor(command.flags, config);
  if (command.kind === "verify") return await verify(settings, around);
  const repository = await Repository.open(settings, { catalogOnly: command.kind !== "find" });
  if (command.kind === "claim") return await claim(repository, command.cluster, world.date());
  const listed = await readCatalog(repository);
  const damage = await findDamage(repository, listed);
  const catalog = withDamage(listed, damage);
  const look = { form: command.form, world };
  if (command.kind === "find") {
    const segments = catalog.segments.toSorted((a, b) =>
      a.history - b.history || (a.name < b.name ? -1 : 1)
    );
    const found = await findTransactions(repository, segments, searchOf(command, around));
    return printFacts(findFacts(found, command.limit), look);
  }
  const { location } = repository;
  const status = config === null ? null : await statusOfAgent(command.common, around);
  const facts = listFacts({
    location,
    catalog,
    damage,
    status: status?.location === location ? status : null,
  });
  // The lines below the table matter most, and the layout for narrow terminals would drop them.
  return printFacts(facts, { ...look, form: look.form === "usual" ? "table" : look.form });
}

function searchOf({ table, text, since, until, limit }: FindRequest, { world }: CommandContext) {
  const now = world.date();
  let reportedAt = now;
  const progress = (bytesDone: number, bytesTotal: number) => {
    if (world.date() - reportedAt < progressEveryMs) return;
    reportedAt = world.date();
    world.report(`Searched ${formatBytes(bytesDone)} of up to ${formatBytes(bytesTotal)}`);
  };
  return {
    progress,
    table,
    text,
    limit,
    since: since === null ? 0 : resolveWhen(since, now),
    until: until === null ? Infinity : resolveWhen(until, now),
  };
}

async function statusOfAgent(
  common: CommonOptions,
  around: CommandContext,
): Promise<RepositoryStatus | null> {
  const cluster = await openCluster(common, around).catch(() => null);
  if (cluster === null) return null;
  const deadlineMs = factsDeadlineMs(common);
  const answer = await callPeer(cluster, cluster.local, {
    method: "backup.status",
    params: {},
    deadlineMs,
  });
  return "ok" in answer ? answer.ok.repository : null;
}

async function startJob({ kind, common }: BackupCommand, around: CommandContext): Promise<Outcome> {
  const cluster = await openCluster(common, around);
  const answer = await callPeer(cluster, cluster.local, {
    method: "backup.start",
    params: { kind: kind === "drill" ? "drill" : "backup" },
    deadlineMs: changeDeadlineMs(common),
  });
  if ("failed" in answer && isUnreachable(answer.failed)) {
    throw unreachableAgent(cluster.local, answer.failed);
  }
  if ("failed" in answer) {
    if (answer.failed.kind === "denied") throw refusedBy(cluster.local, answer.failed.because);
    throw new CommandError(answer.failed.because, { next: "see xenon backup list" });
  }
  const { node, job } = answer.ok;
  around.world.report(`Started job ${job} on ${node}`);
  return await followJob({ ...cluster, local: node }, {
    number: job,
    around,
    deadlineMs: factsDeadlineMs(common),
  });
}

async function claim(repository: Repository, cluster: string, now: number): Promise<Outcome> {
  const record = claimFor(await readCatalog(repository), cluster, now);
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

async function verify(
  settings: RepositorySettings,
  { programs }: CommandContext,
): Promise<Outcome> {
  using screen = await programs.openScreen();
  const repository = await Repository.open(settings).catch(async (error) => {
    const opened = await Repository.open(settings, { catalogOnly: true });
    screen.line(`The keys are not checked. ${messageOf(error)}`);
    return opened;
  });
  const catalog = await new CatalogReader(repository).read({ useIndex: false });
  const items = [...catalog.backups, ...catalog.segments];
  const total = items.reduce(
    (sum, one) => sum + one.storedBytes,
    0,
  );
  let [objects, bytesDone, damaged] = [0, 0, 0];
  for await (const { bytes, problem, warning } of verifyObjects(repository, catalog)) {
    if (screen.detached) {
      throw new CommandError("The verification was interrupted", { next: "run it again" });
    }
    objects++;
    if (problem !== null) screen.line(problem);
    if (problem !== null) damaged++;
    if (warning !== null) screen.line(warning);
    screen.progress(`Verified ${formatBytes(bytesDone += bytes)} of ${formatBytes(total)}`);
  }
  if (damaged === 0) {
    if (repository.keyFile !== null) repository.assertKeysFor(items);
    return success(
      `Verified ${plural(objects, "object")} (${formatBytes(bytesDone)}): all intact\n`,
    );
  }
  throw new CommandError(`${damaged} of ${plural(objects, "object")} failed the verification`, {
    next: "take a new backup with xenon backup now",
  });
}
