/** Runs `xenon install` and `xenon uninstall`, and hands an installation over to the package. */
import { basename, dirname } from "node:path";
import { stopHookPath } from "../../../agent/diagnosis/checks/stop_hook.ts";
import { joinLines } from "../../../agent/diagnosis/cluster/text.ts";
import { readIfPossible, unlessMissing } from "../../../lib/files.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import purgeScript from "../../../packaging/debian/postrm" with { type: "text" };
import { requireConfirmation } from "../../confirm.ts";
import { CommandError, type Outcome, success } from "../../exit.ts";
import * as files from "../../install/system_files.ts";
import { lookForConfig, packagedConfig } from "../../lookup.ts";
import type { CommandContext, Environment } from "../../ports.ts";
import { restoreMysqlUnit, whyNoRemoval } from "../removal.ts";
import { readAgentUnit } from "../../../agent/host/agent_unit.ts";
import { systemctl } from "./systemctl.ts";
import { mysqlUnits, planInstall, readOwnFile, unitsWithStopHook } from "./plan.ts";
import { hasPackage, isOneFile, localProgram, packagedProgram } from "./program.ts";

const bootLinkPath = "/etc/systemd/system/multi-user.target.wants/xenon.service";
const purgeMs = 120_000;

export async function install({ env }: CommandContext): Promise<Outcome> {
  await requireRootWithoutPackage("install", "upgrade the package with apt-get or dnf");
  const plan = await planInstall();
  for (const warning of [...plan.warnings, ...await plan.apply()]) {
    env.report(`Warning: ${warning}`);
  }
  const [program] = plan.command;
  const lines = plan.paths.map((path) => `Wrote ${path}`);
  const unit = await readAgentUnit();
  if (unit === null) {
    lines.push("This host does not run systemd: start or restart xenon agent yourself");
  } else if (unit.program !== null && !unit.command.includes(program)) {
    throw new CommandError(`Installed ${program}, but xenon.service runs ${unit.program}`, {
      next: "correct ExecStart in the files that systemctl cat xenon shows, and repeat the command",
    });
  } else if (unit.pid !== 0 && (plan.paths.includes(files.unitPath) || !runsThisBuild(unit.pid))) {
    await systemctl("try-restart", "xenon.service");
    lines.push("Restarted the agent; MySQL keeps running");
  }
  return success(joinLines([...lines, `xenon ${env.version} is installed`]));
}

/** The single file unpacks each build under a name that contains its checksum. */
function runsThisBuild(pid: number): boolean {
  const name = basename(Deno.mainModule);
  return /^xenon-\w{64}\.js$/.test(name) &&
    (readIfPossible(`/proc/${pid}/cmdline`) ?? "").includes(name);
}

export async function uninstall(
  context: CommandContext,
  { yes }: { readonly yes: boolean },
): Promise<Outcome> {
  const { env } = context;
  await requireRootWithoutPackage("uninstall", "remove the package with apt-get purge or dnf");
  const unit = await readAgentUnit();
  const { found } = await lookForConfig(env, context.config);
  const configs = new Set([unit?.configPath ?? packagedConfig, found?.path ?? packagedConfig]);
  for (const path of new Set([...configs, packagedConfig])) {
    const details = await whyNoRemoval(env, path);
    if (details.length === 0) continue;
    throw new CommandError("Nothing was removed", {
      details,
      next: "do that, or set XENON_FORCE_REMOVE=1 to remove xenon anyway",
    });
  }
  if (!yes) {
    await requireConfirmation(context, {
      question: "Remove xenon with its cluster secret, certificates, state and log?",
      withoutTerminal: "refuse",
      next: "to remove xenon, run xenon uninstall --yes",
    });
  }
  if (unit?.load === "loaded") await systemctl("disable", "--now", "xenon.service");
  for (const path of unit === null ? [] : configs) await restoreMysqlUnit(env, path);
  const { logrotateFile, tmpfilesFile, recipeFiles } = files;
  const others = [logrotateFile, tmpfilesFile, ...recipeFiles].map(({ path }) => path);
  await removeUnedited(env, [
    files.unitPath,
    files.configDropInPath,
    ...unitsWithStopHook().map(stopHookPath),
    ...others,
  ]);
  await Deno.remove(dirname(files.recipeDirectory)).catch(() => {});
  if (unit !== null) await systemctl("daemon-reload");
  const purged = await run(["sh", "-c", purgeScript, "sh", "purge"], { deadlineMs: purgeMs });
  for (const line of purged.stderrTail.split("\n").filter(Boolean)) env.report(line);
  if (!succeeded(purged)) {
    throw new CommandError(`Cannot remove xenon's data: ${describeResult(purged)}`, {
      next: "correct that, and repeat the command",
    });
  }
  for (const path of new Set([unit?.program ?? localProgram, localProgram, packagedProgram])) {
    if (await isOneFile(path)) await removeProgram(env, path);
  }
  const isLeft = await unlessMissing(Deno.stat(env.executable || new URL(Deno.mainModule)));
  const rest = isLeft ? ", except for the program that you have just run" : "";
  return success(`xenon is uninstalled${rest}\n`);
}

/**
 * Runs after dpkg or rpm has installed the package, whose files would otherwise stay hidden behind
 * those in /etc and /usr/local.
 */
export async function handOverToPackage(env: Environment): Promise<number> {
  const unit = await readAgentUnit();
  if (unit === null || unit.program === null) return 0;
  if (await readOwnFile(files.unitPath) === "edited") {
    if (unit.program === packagedProgram) return 0;
    env.report(
      `xenon: The agent still runs ${unit.program}, because ${files.unitPath} was edited.`,
    );
    env.report("Delete that file, and run: systemctl reenable xenon && systemctl restart xenon");
    return 0;
  }
  const hooks = mysqlUnits.map(stopHookPath)
    .filter((path) => files.configOfStopHook(readIfPossible(path) ?? "") === packagedConfig);
  await removeUnedited(env, [files.unitPath, files.tmpfilesFile.path, ...hooks]);
  if (await isOneFile(localProgram)) {
    // Scripts and cron jobs may name this path.
    await Deno.remove(localProgram);
    await Deno.symlink(packagedProgram, localProgram);
    env.report(`Replaced ${localProgram} with a link to ${packagedProgram}`);
  }
  await systemctl("daemon-reload");
  const bootLink = await unlessMissing(Deno.lstat(bootLinkPath));
  if (unit.enabled || bootLink !== null) await systemctl("reenable", "xenon.service");
  await systemctl("try-restart", "xenon.service");
  return 0;
}

async function requireRootWithoutPackage(verb: string, instead: string): Promise<void> {
  if (Deno.uid() !== 0) {
    throw new CommandError(`Only root can ${verb} xenon`, { next: "repeat the command with sudo" });
  }
  if (!await hasPackage()) return;
  throw new CommandError(`Cannot ${verb} xenon: this host has the package`, { next: instead });
}

async function removeUnedited(env: Environment, paths: readonly string[]): Promise<void> {
  for (const path of paths) {
    const present = await readOwnFile(path);
    if (present === "edited") env.report(`Kept ${path}, which was edited`);
    if (present === null || present === "edited") continue;
    await Deno.remove(path);
    env.report(`Removed ${path}`);
    const directory = dirname(path);
    // This fails if the directory has other files.
    if (/(\.service\.d|publish)$/.test(directory)) await Deno.remove(directory).catch(() => {});
  }
}

async function removeProgram(env: Environment, program: string): Promise<void> {
  const link = `${dirname(program)}/xenoncli`;
  const isOwnLink = await unlessMissing(Deno.realPath(link)) === await Deno.realPath(program);
  for (const path of isOwnLink ? [link, program] : [program]) {
    await Deno.remove(path);
    env.report(`Removed ${path}`);
  }
}
