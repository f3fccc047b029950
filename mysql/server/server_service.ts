/** A server that systemd starts and stops, asked through systemctl. */

import { describeResult, type ProcessResult, run, succeeded } from "../../lib/process.ts";

export interface Unit {
  readonly service: string;
  /** The program that manages services, where it is not the systemctl of the PATH. */
  readonly systemctl?: string;
}

export interface UnitState {
  /** ActiveState of the unit: active, activating, inactive, failed and so on. */
  readonly active: string;
  /** Its main process, which may be a script that looks after the server; 0 where none runs. */
  readonly pid: number;
  /** Does it start at every boot? */
  readonly enabled: boolean;
  /** After what systemd starts it again, as in Restart=on-failure; empty where it never does. */
  readonly restart: string;
  /** The command that it starts, as a list; empty where it does not say. */
  readonly command: readonly string[];
}

const systemctlMs = 5_000;
const journalLines = 50_000;
const journalBytesMax = 16 * 1024 * 1024;

/** What the unit is about now. */
export async function readUnit(unit: Unit): Promise<UnitState> {
  const properties = "MainPID,ActiveState,UnitFileState,Restart,ExecStart";
  const text = await systemctl(unit, ["show", `--property=${properties}`]);
  return {
    active: /^ActiveState=(\S+)$/m.exec(text)?.[1] ?? "unknown",
    pid: Number(/^MainPID=(\d+)$/m.exec(text)?.[1] ?? 0),
    enabled: /^UnitFileState=enabled/m.test(text),
    restart: /^Restart=(?!no$)(\S+)$/m.exec(text)?.[1] ?? "",
    command: unitCommand(text),
  };
}

/** What the unit wrote to the journal last; empty where nobody may read that. */
export async function readJournal(service: string): Promise<string> {
  const options = ["--quiet", "--no-pager", "--output=cat", `--lines=${journalLines}`];
  const command = ["journalctl", ...options, `--unit=${service}`];
  const result = await run(command, {
    deadlineMs: systemctlMs,
    stdoutBytesMax: journalBytesMax,
  }).catch(() => null);
  return result !== null && succeeded(result) ? result.stdoutTail : "";
}

/** Why nobody can look at its dead server before it runs again, and what ends that; null where all can. */
export function startsByItself(
  service: string,
  { enabled, restart }: Pick<UnitState, "enabled" | "restart">,
): { readonly because: string; readonly cure: string } | null {
  if (!enabled && restart === "") return null;
  const unit = service.replace(/\.service$/, "");
  const folder = `/etc/systemd/system/${unit}.service.d`;
  const when = [
    ...restart === "" ? [] : [`Restart=${restart}`],
    ...enabled ? ["at every boot"] : [],
  ];
  const cure = [
    ...restart === "" ? [] : [
      `write "[Service]" and "Restart=no" into ${folder}/xenon.conf, say "systemctl daemon-reload"`,
    ],
    ...enabled ? [`say "systemctl disable ${unit}"`] : [],
  ];
  const because = `systemd starts ${unit} by itself (${when.join(", ")}), before the agent can ` +
    "take back what nobody acknowledged: a former leader may then need a copy";
  return { because, cure: cure.join(", and ") };
}

/** Asks for a start. A unit that failed too often refuses; our own back-off decides that instead. */
export async function startUnit(unit: Unit): Promise<void> {
  // It fails for a unit that is not in memory, which is fine.
  await runSystemctl(unit, ["reset-failed"]);
  await systemctl(unit, ["start", "--no-block"]);
}

/** Asks for a stop. */
export async function stopUnit(unit: Unit): Promise<void> {
  await systemctl(unit, ["stop", "--no-block"]);
}

/** The words of `ExecStart={ path=/usr/sbin/mysqld ; argv[]=/usr/sbin/mysqld $MYSQLD_OPTS ; ... }`. */
function unitCommand(text: string): readonly string[] {
  const words = /^ExecStart=\{.*? argv\[\]=(.*?) ; /m.exec(text)?.[1] ?? "";
  return words.split(/\s+/).filter((word) => word !== "" && !word.startsWith("$"));
}

async function systemctl(unit: Unit, args: readonly string[]): Promise<string> {
  const result = await runSystemctl(unit, args);
  if (succeeded(result)) return result.stdoutTail;
  throw new Error(
    `Cannot manage the service "${unit.service}": ${describeResult(result)};` +
      ` check [mysql] service in the config and that the agent may use systemctl`,
  );
}

function runSystemctl(unit: Unit, args: readonly string[]): Promise<ProcessResult> {
  const { service, systemctl: program = "systemctl" } = unit;
  const command = [program, "--no-ask-password", ...args, "--", service];
  return run(command, { deadlineMs: systemctlMs });
}
