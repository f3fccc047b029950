/** Works out and makes the changes that give a host what the package would install. */
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { stopHookPath } from "../../../agent/diagnosis/checks/stop_hook.ts";
import { makeOpenDirectory, unlessMissing, writeAtomically } from "../../../lib/files.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { messageOf } from "../../../lib/text.ts";
import { CommandError } from "../../exit.ts";
import * as files from "../../install/system_files.ts";
import { packagedConfig } from "../../lookup.ts";
import type { Installation } from "../../ports.ts";
import { type AgentUnit, readAgentUnit } from "../../../agent/host/agent_unit.ts";
import { homeForStopHook } from "../../../agent/host/root_paths.ts";
import { systemctl } from "./systemctl.ts";
import {
  chooseProgram,
  hasPackage,
  isOneFile,
  requireOnlyRoot,
  requireSafeHome,
} from "./program.ts";

export const mysqlUnits = ["mysql.service", "mysqld.service"];
const programMs = 300_000;
const inUnit = "xenon.service (systemctl edit xenon)";

interface Change {
  readonly path: string;
  readonly make: () => Promise<void>;
  /** The agent works without it, so a failure is only a warning. */
  readonly optional?: true;
}

/** What `xenon install` does: everything, also over another version. */
export async function planInstall(): Promise<Plan> {
  await requireSafeHome(Deno.env.get("XENON_HOME"), "this shell");
  const plan = await Plan.open(await readAgentUnit(), { replaces: true });
  await plan.addPackageFiles(plan.unit?.configPath ?? packagedConfig);
  return plan;
}

/** What `init` and `join` need to start the agent. Null if they cannot use systemd. */
export async function planSetup(configPath: string): Promise<Installation | null> {
  const unit = Deno.uid() === 0 ? await readAgentUnit() : null;
  if (unit === null) return null;
  if (!["loaded", "not-found"].includes(unit.load)) {
    const next = unit.load === "masked"
      ? "run systemctl unmask xenon"
      : "see systemctl status xenon";
    throw new CommandError(`Cannot start the agent: the state of xenon.service is ${unit.load}`, {
      next: `${next}, and repeat the command`,
    });
  }
  const path = await Deno.realPath(configPath);
  const usual = await unlessMissing(Deno.realPath(packagedConfig));
  const isUnused = !unit.enabled && unit.pid === 0;
  const plan = await Plan.open(unit, { replaces: isUnused });
  const isElsewhere = path !== usual && (usual === null || unit.load === "not-found");
  const isNamed = unit.configPath === path || / (-c|--config)\b/.test(unit.command);
  if (isElsewhere && !isNamed && unit.pid === 0) await plan.addConfigDropIn(path);
  await plan.addPackageFiles(path === usual ? packagedConfig : path);
  return plan;
}

/**
 * What `doctor --fix` installs: the stop hook for `hookUnit`, and a missing unit for the agent. With
 * a configuration in another place, the operator may start the agent in another way.
 */
export async function planFix(
  configPath: string,
  hookUnit: string | null,
): Promise<Installation | null> {
  const mayInstall = configPath === packagedConfig && Deno.uid() === 0;
  const unit = mayInstall || hookUnit !== null ? await readAgentUnit() : null;
  const lacksUnit = mayInstall && unit?.load === "not-found";
  if (!lacksUnit && hookUnit === null) return null;
  const plan = await Plan.open(unit, { replaces: false });
  if (hookUnit !== null) await plan.addStopHook(hookUnit, await Deno.realPath(configPath));
  if (lacksUnit) await plan.addPackageFiles(configPath);
  return plan;
}

export class Plan implements Installation {
  readonly warnings: string[] = [];
  readonly #changes: Change[] = [];
  #hasAgentUnit = false;

  private constructor(
    readonly unit: AgentUnit | null,
    readonly command: readonly [string, ...string[]],
    /** False if the installed program stays at another version, and its files with it. */
    readonly isThisVersion: boolean,
  ) {}

  /** Begins with the program. `replaces` permits replacing another version. */
  static async open(
    unit: AgentUnit | null,
    { replaces }: { readonly replaces: boolean },
  ): Promise<Plan> {
    if (unit?.isRoot) await requireSafeHome(unit.home, inUnit);
    const { command, source, needsCopy } = await chooseProgram(unit?.program ?? null);
    const [path] = command;
    const copies = source !== null && (needsCopy || replaces);
    const plan = new Plan(unit, command, source === null || copies);
    if (copies) {
      plan.#changes.push({
        path,
        make: async () => write(path, await Deno.readFile(source), 0o755),
      });
    } else if (source !== null) {
      plan.warnings.push(`${path} is another build, which ${source} install would replace`);
    }
    return plan;
  }

  get paths(): readonly string[] {
    return this.#changes.map(({ path }) => path);
  }

  async addPackageFiles(configPath: string): Promise<void> {
    if (await hasPackage()) return;
    if (this.unit !== null) await this.#addSystemdFiles(this.unit, configPath);
    for (const file of files.recipeFiles) await this.#addFile(file, { optional: true });
    const [program] = this.command;
    const link = `${dirname(program)}/xenoncli`;
    const isCopy = this.paths.includes(program) || await isOneFile(program);
    if (isCopy && await unlessMissing(Deno.lstat(link)) === null) {
      this.#changes.push({ path: link, make: () => Deno.symlink(program, link), optional: true });
    }
  }

  async #addSystemdFiles(unit: AgentUnit, configPath: string): Promise<void> {
    this.#hasAgentUnit = true;
    const isElsewhere = unit.load !== "not-found" &&
      await unlessMissing(Deno.lstat(files.unitPath)) === null;
    // A unit in /etc would hide one that the operator has put into another directory.
    if (!isElsewhere) await this.#addFile(files.unitFile(this.command));
    for (const name of new Set([...mysqlUnits, ...unitsWithStopHook()])) {
      const present = await unlessMissing(Deno.readTextFile(stopHookPath(name)));
      await this.addStopHook(name, files.configOfStopHook(present ?? "") ?? configPath);
    }
    await this.#addFile(files.tmpfilesFile, { optional: true });
    await this.#addFile(files.logrotateFile, { optional: true });
  }

  async addStopHook(unit: string, configPath: string): Promise<void> {
    // The hook runs in MySQL's unit, without the variables of the agent's.
    const home = await homeForStopHook(this.unit);
    const command = [
      ...home === null ? [] : ["/usr/bin/env", `XENON_HOME=${home}`],
      ...this.command,
    ];
    await this.#addFile(files.stopHookFile(unit, command, configPath), { required: true });
  }

  async addConfigDropIn(configPath: string): Promise<void> {
    if (this.unit?.isRoot) {
      await requireOnlyRoot(configPath, `repeat the command with the default, ${packagedConfig}`);
    }
    await this.#addFile(files.configDropIn(configPath), { required: true });
  }

  /** A `required` text does not depend on the version of the installed program. */
  async #addFile(
    { path, text, mode }: files.SystemFile,
    { optional, required }: { readonly optional?: true; readonly required?: true } = {},
  ): Promise<void> {
    if (this.paths.includes(path)) return;
    const present = await readOwnFile(path);
    if (present === text) return;
    if (present === "edited") {
      this.warnings.push(`${path} was edited, and is kept; to replace it, delete it first`);
    } else if (present === null || this.isThisVersion || required) {
      this.#changes.push({
        path,
        make: () => write(path, text, mode),
        ...optional && { optional },
      });
    }
  }

  async apply(): Promise<readonly string[]> {
    const failures: string[] = [];
    for (const { path, make, optional } of this.#changes) {
      await make().catch((cause) => {
        if (optional) return void failures.push(`cannot write ${path}: ${messageOf(cause)}`);
        const next = Deno.uid() === 0 ? "correct that, and repeat the command" : "run it as root";
        throw new CommandError(`Cannot write "${path}"`, { next, cause });
      });
    }
    if (this.unit === null) return failures;
    // Also without changes, because an earlier run may have been interrupted here.
    await systemctl("daemon-reload");
    if (this.paths.includes(files.tmpfilesFile.path)) {
      // This fails until MySQL's package has created its user.
      await run(["systemd-tmpfiles", "--create", "xenon.conf"], { deadlineMs: programMs });
    }
    if (this.#hasAgentUnit) await checkAgentUnit(await readAgentUnit(), this.command);
    return failures;
  }
}

/** The unit may be the operator's, and lacks this shell's variables, on which the program may depend. */
export async function checkAgentUnit(
  unit: Pick<AgentUnit, "program" | "isRoot" | "home"> | null,
  command: readonly string[],
): Promise<void> {
  if (!unit?.program || !unit.isRoot) return;
  await requireOnlyRoot(
    unit.program,
    `set ExecStart of xenon.service to ${command.join(" ")} agent`,
  );
  // systemd reads the drop-ins only once the unit exists.
  await requireSafeHome(unit.home, inUnit);
  const home = unit.home === null ? [] : [`XENON_HOME=${unit.home}`];
  const env = ["env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", ...home];
  const result = await run([...env, ...command, "version"], { deadlineMs: programMs });
  if (succeeded(result)) return;
  throw new CommandError(`The agent would not start under systemd: ${describeResult(result)}`, {
    next: "set what it needs with Environment= in systemctl edit xenon, and repeat the command",
  });
}

/** `doctor --fix` also installs the hook for a MySQL unit with another name. */
export function unitsWithStopHook(): readonly string[] {
  const directory = dirname(files.unitPath);
  if (!existsSync(directory)) return [];
  return [...Deno.readDirSync(directory)].flatMap(({ name }) => /.+(?=\.d$)/.exec(name) ?? [])
    .filter((unit) => existsSync(stopHookPath(unit)));
}

/** Null if the file is missing. A link, with which systemd masks a file, counts as an edit. */
export async function readOwnFile(path: string): Promise<string | "edited" | null> {
  const info = await unlessMissing(Deno.lstat(path));
  if (info === null) return null;
  const text = info.isFile ? await Deno.readTextFile(path) : "";
  return files.isUnedited(text) ? text : "edited";
}

async function write(path: string, content: string | Uint8Array, mode: number): Promise<void> {
  makeOpenDirectory(dirname(path));
  await writeAtomically(path, content, { mode });
}
