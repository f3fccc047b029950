/** Controls a mysqld that runs as a systemd unit, through systemctl. */

import { Buffer } from "node:buffer";
import { describeResult, type ProcessResult, run, succeeded } from "../../lib/process.ts";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { makeOpenDirectory, namesIn, unlessMissing, writeAtomically } from "../../lib/files.ts";
import { UnitRefusal } from "./restart.ts";
import { readUserBytes } from "../../lib/text_file.ts";

export interface Unit {
  readonly service: string;
  /** Overrides the systemctl in PATH. */
  readonly systemctl?: string;
}

export interface UnitState {
  /** LoadState: loaded, masked, not-found and so on. */
  readonly load: string;
  /** ActiveState of the unit: active, activating, inactive, failed and so on. */
  readonly active: string;
  /** MainPID, which may be a wrapper script; 0 if the unit is not running. */
  readonly pid: number;
  /** Whether it starts at boot. */
  readonly enabled: boolean;
  /** The Restart= policy; empty for "no". */
  readonly restart: string;
  /** The arguments of ExecStart; empty if unknown. */
  readonly command: readonly string[];
}

const systemctlMs = 5_000;
/** A busy systemd may be slow to accept a start or stop, and carries it out after a timeout too. */
const requestMs = 60_000;
/** A start or stop of MySQL may include crash recovery. */
const changeMs = 600_000;
const microsecondsPerTick = 10_000;
const journalLines = 50_000;
const journalBytesMax = 16 * 1024 * 1024;

export async function readUnit(unit: Unit): Promise<UnitState> {
  const properties = "LoadState,MainPID,ActiveState,UnitFileState,Restart,ExecStart";
  const text = await systemctl(unit, ["show", `--property=${properties}`]);
  return {
    load: /^LoadState=(\S+)$/m.exec(text)?.[1] ?? "unknown",
    active: /^ActiveState=(\S+)$/m.exec(text)?.[1] ?? "unknown",
    pid: Number(/^MainPID=(\d+)$/m.exec(text)?.[1] ?? 0),
    enabled: /^UnitFileState=enabled/m.test(text),
    restart: /^Restart=(?!no$)(\S+)$/m.exec(text)?.[1] ?? "",
    command: unitCommand(text),
  };
}

/**
 * Whether a request to systemd, such as `systemctl stop`, ended the process that began at
 * `startTime`, in clock ticks after boot. After a crash, the process exits before the unit stops.
 */
export async function wasStoppedOnRequest(unit: Unit, startTime: string): Promise<boolean> {
  const properties =
    "ActiveExitTimestampMonotonic,ExecMainExitTimestampMonotonic,ExecMainPID,ExecStop,InvocationID";
  const text = await systemctl(unit, ["show", `--property=${properties}`]);
  const shown = showsRequestedStop(text, startTime);
  if (shown !== null) return shown;
  const job = ["_PID=1", "JOB_TYPE=stop", `INVOCATION_ID=${valueOf(text, "InvocationID")}`];
  const command = ["journalctl", "--quiet", "--no-pager", "--boot", "--lines=1", ...job];
  return (await run(command, { deadlineMs: systemctlMs })).stdoutTail !== "";
}

/** What the unit's properties in `text` tell about that; null if only a stop job can tell. */
export function showsRequestedStop(text: string, startTime: string): boolean | null {
  const stoppedAt = Number(valueOf(text, "ActiveExitTimestampMonotonic"));
  // 0 while the main process, which may be a wrapper script, is still running.
  const exitedAt = Number(valueOf(text, "ExecMainExitTimestampMonotonic")) || Infinity;
  if (stoppedAt <= Number(startTime) * microsecondsPerTick || stoppedAt >= exitedAt) return false;
  // With Type=forking, systemd may know no main process or miss its exit, and runs ExecStop after a crash too.
  const mainPid = Number(valueOf(text, "ExecMainPID"));
  if (exitedAt === Infinity && !existsSync(`/proc/${mainPid}`)) return null;
  // mysqld also announces a shutdown of its own, but systemd then runs no ExecStop and has no job.
  return /^ExecStop=.* ; pid=[1-9]/m.test(text) ? true : null;
}

function valueOf(text: string, property: string): string {
  return new RegExp(`^${property}=(.*)$`, "m").exec(text)?.[1] ?? "";
}

/** The unit's latest journal entries; empty if the journal is unreadable. */
export async function readJournal(service: string): Promise<string> {
  const options = ["--quiet", "--no-pager", "--output=cat", `--lines=${journalLines}`];
  const command = ["journalctl", ...options, `--unit=${service}`];
  const result = await run(command, {
    deadlineMs: systemctlMs,
    stdoutBytesMax: journalBytesMax,
  }).catch(() => null);
  return result !== null && succeeded(result) ? result.stdoutTail : "";
}

/**
 * A warning and its remedy if systemd starts mysqld before the agent can rewind it; otherwise null.
 */
export function autoStartWarning(
  service: string,
  { enabled, restart }: Pick<UnitState, "enabled" | "restart">,
): { readonly reason: string; readonly remedy: string } | null {
  if (!enabled && restart === "") return null;
  const unit = service.replace(/\.service$/, "");
  const when = [
    ...restart === "" ? [] : [`Restart=${restart}`],
    ...enabled ? ["at every boot"] : [],
  ];
  const dropIn = dropInPath(service);
  const remedy = [
    ...restart === "" ? [] : [
      `write "[Service]" and "Restart=no" into ${dropIn}, run "systemctl daemon-reload"`,
    ],
    ...enabled ? [`run "systemctl disable ${unit}"`] : [],
  ];
  const reason =
    `systemd starts ${unit} automatically (${when.join(", ")}), before the agent can ` +
    "rewind unacknowledged transactions: a former primary may then need a rebuild";
  return { reason, remedy: remedy.join(", and ") };
}

/** Applies the remedy of `autoStartWarning`. The server keeps running. */
export async function disableAutoStart(unit: Unit): Promise<void> {
  const path = dropInPath(unit.service);
  if ((await readUnit(unit)).restart !== "") {
    makeOpenDirectory(dirname(path));
    const present = await readDropIn(path);
    const text = `${present === null ? "" : `${present}\n`}[Service]\nRestart=no\n`;
    await writeDropIn(path, text);
  }
  // This also reloads systemd's configuration.
  await changeUnit(unit, ["disable"]);
}

/** Reverses `disableAutoStart`, and keeps the operator's lines. Returns a message, or null. */
export async function restoreAutoStart(unit: Unit): Promise<string | null> {
  const path = dropInPath(unit.service);
  const text = await readDropIn(path) ?? "";
  const rest = text.replace(/^Restart=no$\n?/gm, "");
  if (rest === text) {
    const state = await readUnit(unit).catch(() => null);
    if (state === null || state.enabled || state.command.length === 0) return null;
    return `MySQL does not start at boot until you run "systemctl enable ${unit.service}"`;
  }
  if (/^(\[Service\]|\s)*$/.test(rest)) await Deno.remove(path);
  else await writeDropIn(path, rest);
  await changeUnit(unit, ["enable"]);
  return `systemd starts ${unit.service} again, at boot and after a crash`;
}

/** The units that `disableAutoStart` has given a drop-in, also detected ones. */
export function unitsWithDropIn(): readonly string[] {
  return namesIn(unitDirectory).flatMap((name) => /^(.+)\.service\.d$/.exec(name)?.[1] ?? [])
    .filter((service) => existsSync(dropInPath(service)));
}

const unitDirectory = "/etc/systemd/system";

function dropInPath(service: string): string {
  return `${unitDirectory}/${service.replace(/\.service$/, "")}.service.d/xenon.conf`;
}

/** Runs a systemctl command such as `restart`, and waits until it has finished. */
export async function changeUnit(unit: Unit, args: readonly string[]): Promise<void> {
  const result = await runSystemctl(unit, args, changeMs);
  if (!succeeded(result)) {
    throw new Error(`Cannot ${args[0]} ${unit.service}: ${describeResult(result)}`);
  }
}

/** Requests a start. systemd's start limit is reset, because the agent has its own backoff. */
export async function startUnit(unit: Unit): Promise<void> {
  // This fails harmlessly for a unit that is not loaded.
  await runSystemctl(unit, ["reset-failed"]);
  await systemctl(unit, ["start", "--no-block"], requestMs);
}

/** Requests a stop without waiting. */
export async function stopUnit(unit: Unit): Promise<void> {
  await systemctl(unit, ["stop", "--no-block"], requestMs);
}

/**
 * The arguments in `ExecStart={ path=/usr/sbin/mysqld ; argv[]=/usr/sbin/mysqld $MYSQLD_OPTS ; ...
 * }`.
 */
function unitCommand(text: string): readonly string[] {
  const argv = /^ExecStart=\{.*? argv\[\]=(.*?) ; /m.exec(text)?.[1] ?? "";
  return argv.split(/\s+/).filter((arg) => arg !== "" && !arg.startsWith("$"));
}

async function systemctl(
  unit: Unit,
  args: readonly string[],
  deadlineMs = systemctlMs,
): Promise<string> {
  const result = await runSystemctl(unit, args, deadlineMs);
  if (succeeded(result)) return result.stdoutTail;
  const message = `Cannot manage the service "${unit.service}": ${describeResult(result)};` +
    ` check [mysql] service in the config and that the agent may use systemctl`;
  // Later lines only refer to the journal.
  const [reason = ""] = result.stderrTail.trim().split("\n");
  throw result.ended.how === "exit" && reason !== ""
    ? new UnitRefusal(message, reason)
    : new Error(message);
}

function runSystemctl(
  unit: Unit,
  args: readonly string[],
  deadlineMs = systemctlMs,
): Promise<ProcessResult> {
  const { service, systemctl: program = "systemctl" } = unit;
  const command = [program, "--no-ask-password", ...args, "--", service];
  return run(command, { deadlineMs });
}

/** One character for each byte, so that the operator's lines are written back unchanged. */
async function readDropIn(path: string): Promise<string | null> {
  return (await unlessMissing(readUserBytes(path)))?.toString("latin1") ?? null;
}

function writeDropIn(path: string, text: string): Promise<void> {
  return writeAtomically(path, Buffer.from(text, "latin1"), { mode: 0o644 });
}
