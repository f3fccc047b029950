/** Tests what the agent's user may do, with commands that run no hook, and start or stop nothing. */
import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { mayExist } from "../../../../lib/files.ts";
import { lastErrorLine, type ProcessResult, run, succeeded } from "../../../../lib/process.ts";
import { readUnit } from "../../../../mysql/server/server_service.ts";
import type { Config } from "../../../config/config_shape.ts";
import type { HostFacts } from "../../../diagnosis/checks/host_facts.ts";
import { sudoRemedy } from "../../../diagnosis/checks/vip_privileges.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import type { AgentUnit } from "../../../host/agent_unit.ts";
import { changeableByOthers } from "../../../host/root_paths.ts";
import {
  checkPrograms,
  commandsOf,
  filesOf,
  type Hook,
  type SudoCall,
  sudoCallsOf,
  upgradeHook,
} from "../../routing/hooks/programs.ts";
import { runsInUnit, userName } from "../../routing/vip/privileges.ts";
import { unitPath } from "./read_stop_hook.ts";

export interface AgentUser {
  readonly name: string;
  readonly isRoot: boolean;
  /** Its unit keeps sudo from gaining privileges. */
  readonly forbidsSudo: boolean;
  /** The words that run a command as this user; null if this process cannot do that. */
  readonly prefix: readonly string[] | null;
}

/** The user of the agent's unit, or else the one who runs this. */
export function agentUser(unit: AgentUnit | null): AgentUser {
  const isRoot = Deno.uid() === 0;
  if (!runsInUnit(unit)) return { name: userName(), isRoot, forbidsSudo: false, prefix: [] };
  const name = unit.isRoot ? "root" : unit.user;
  const user = { name, isRoot: unit.isRoot, forbidsSudo: !unit.isRoot && unit.forbidsSudo };
  if (unit.pid === Deno.pid) return { ...user, prefix: [] };
  // Only the agent's own process has what the unit adds to its user's rights.
  if (!unit.isRoot && (unit.addsGroups || unit.capabilities.includes("cap_dac_override"))) {
    return { ...user, prefix: null };
  }
  if (name === userName()) return { ...user, prefix: [] };
  return { ...user, prefix: isRoot ? ["runuser", "-u", name, "--"] : null };
}

/** Null if the test could not run to its end. */
async function runAs({ prefix }: AgentUser, command: readonly string[]) {
  if (prefix === null) return null;
  // Like a hook, a command in a new session has no terminal.
  const options = { deadlineMs: 5_000, termMs: 0, ownSession: true, directory: "/" };
  const result = await run([...prefix, ...command], { ...options, env: { LC_ALL: "C" } });
  return result.ended.how === "exit" && !/^runuser: /m.test(result.stderrTail) ? result : null;
}

/** The agent creates missing directories, so the nearest existing parent must be writable. */
export async function mayNotWrite(user: AgentUser, path: string): Promise<boolean> {
  if (path !== "/" && !await mayExist(path)) return await mayNotWrite(user, dirname(path));
  const result = await runAs(user, ["test", "-w", resolve(path)]);
  return result !== null && !succeeded(result);
}

/**
 * Runs `reset-failed`, with which each start of MySQL begins. It needs the same polkit action as a
 * start or stop, and leaves an active unit as it is. pkcheck tells only root about a single unit.
 */
export async function readUnitRefusal(
  user: AgentUser,
  service: string,
): Promise<HostFacts["unitRefusal"]> {
  if (user.isRoot) return null;
  if ((await readUnit({ service }).catch(() => null))?.active !== "active") return null;
  const result = await runAs(user, [
    "systemctl",
    "--no-ask-password",
    "reset-failed",
    "--",
    service,
  ]);
  const denied = /Access denied|authentication required|PolicyKit1|Failed to connect to .*bus/i;
  return result !== null && !succeeded(result) && denied.test(result.stderrTail)
    ? { user: user.name }
    : null;
}

/**
 * The checks of hooks that are no health warnings: sudo logs each question, and the program of an
 * upgrade may be installed only when it is needed.
 */
export async function examineHooks(
  config: Config,
  unit: AgentUnit | null,
  user = agentUser(unit),
): Promise<Finding[]> {
  const hooks = [...commandsOf(config), upgradeHook(config)];
  return [
    ...await checkPrograms([upgradeHook(config)]),
    ...await checkSudoInHooks(user, hooks),
    ...await checkHookOwners(unit, hooks),
  ];
}

async function checkSudoInHooks(user: AgentUser, hooks: readonly Hook[]): Promise<Finding[]> {
  const findings = await Promise.all(hooks.map(async ([about, command]) => {
    for (const call of sudoCallsOf(command ?? "")) {
      const refusal = await sudoRefusal(user, call);
      if (refusal === null) continue;
      const message = `${about} would fail, because sudo does not run ${call.program} for ` +
        `${user.name} (${refusal.reason})`;
      return [{ name: "config_doubtful", about, message, fix: refusal.fix } as const];
    }
    return [];
  }));
  return findings.flat();
}

async function sudoRefusal(user: AgentUser, { program, args }: SudoCall) {
  if (user.forbidsSudo) {
    const fix = "remove sudo from the command and give the unit the capabilities that it needs, " +
      "or run the agent as root";
    return { reason: "xenon.service does not permit sudo", fix };
  }
  // A rule may name the arguments. Without them, sudo only tells whether the user has any rule.
  const question = args === null ? [] : ["--", program, ...args];
  const result = await runAs(user, ["sudo", "-n", "-l", ...question]);
  if (result === null || succeeded(result)) return null;
  const reason = reasonOf(result);
  if (/command not found$/m.test(result.stderrTail)) {
    return { reason, fix: "install it, make it executable, and name it by its absolute path" };
  }
  const path = unitPath.split(":").map((directory) => `${directory}/${program}`).find((one) =>
    existsSync(one)
  );
  const fix = sudoRemedy(user.name, reason, program.startsWith("/") ? program : path ?? program);
  return fix === null ? null : { reason, fix };
}

/** For a command that no rule permits, `sudo -l` fails without a message of its own. */
function reasonOf(result: ProcessResult): string {
  const stderrTail = result.stderrTail.replace(/^sudo: unable to resolve host.*\n?/gm, "");
  if (/no new privileges/.test(stderrTail)) return 'the "no new privileges" flag is set';
  return lastErrorLine({ ...result, stderrTail }) || "the user is not allowed to run it";
}

/** The programs of hooks that xenon.service runs as root, and that another user can replace. */
async function checkHookOwners(unit: AgentUnit | null, hooks: readonly Hook[]): Promise<Finding[]> {
  if (!runsInUnit(unit) || !unit.isRoot) return [];
  const findings: Finding[] = [];
  for (const [about, command] of hooks) {
    for (const path of filesOf(command ?? "").filter((name) => name.startsWith("/"))) {
      // A user other than root may be unable to inspect it.
      const through = await changeableByOthers(path).catch(() => null);
      if (through === null) continue;
      const message =
        `root runs ${path} in ${about}, and another user can replace it through ${through}`;
      const fix = "install it as root in a directory that only root can change, and name that copy";
      findings.push({ name: "unit_unsafe", severity: "note", about, message, fix });
    }
  }
  return findings;
}
