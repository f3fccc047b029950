/** `xenon doctor --fix`: lists the changes, asks for confirmation, and applies them. */
import type { Finding } from "../../agent/base/schemas/checks.ts";
import type { HostFacts } from "../../agent/features/checks/host_facts.ts";
import { ownFileText } from "../../mysql/server/option_files.ts";
import { lacksStopHook, stopHookPath } from "../../agent/features/checks/stop_hook.ts";
import { CommandError } from "../exit.ts";
import type { CommandContext, Doctor } from "../ports.ts";

interface CheckedHost {
  readonly facts: HostFacts;
  readonly findings: readonly Finding[];
  /** Null if there is no configuration file yet. */
  readonly configPath: string | null;
}

/** Returns whether anything was changed. */
export async function applyFixes(
  { facts, findings, configPath }: CheckedHost,
  { yes }: { readonly yes: boolean },
  { world, programs, doctor }: CommandContext & { readonly doctor: Doctor },
): Promise<boolean> {
  const fixes = findings.flatMap((one) => one.autoFix ?? []);
  const { login, config, stopHook } = facts;
  const hook = stopHook !== null && configPath !== null && lacksStopHook(stopHook, configPath)
    ? { unit: stopHook.unit, configPath }
    : null;
  if (fixes.length === 0 && hook === null) return false;
  const { ownFile = null, ownLines = [] } = login?.kind === "in" ? login.options : {};
  const lines = fixes.filter((one) => one.kind === "line");
  const statements = fixes.flatMap((one) => one.kind === "statement" ? [one.sql] : []);
  if (lines.length > 0) world.report(`Write to ${ownFile}, for the next start of MySQL:`);
  for (const { name, value } of lines) world.report(`  ${name} = ${value}`);
  if (statements.length > 0) world.report("Run in MySQL now:");
  for (const sql of statements) world.report(`  ${sql}`);
  if (hook !== null) {
    world.report(`Write to ${stopHookPath(hook.unit)}, then run systemctl daemon-reload:`);
    world.report("  an ExecStop that runs xenon mysql prestop");
  }
  if (!yes) {
    const { interactive, ask } = await programs.openSetup();
    const next = "pass --yes to confirm";
    if (!interactive) {
      throw new CommandError("Cannot ask for confirmation without a terminal", { next });
    }
    if (!/^y(es)?$/i.test(await ask("Apply these changes? (yes/no)"))) {
      throw new CommandError("Nothing was changed", {
        next: "list the findings with xenon doctor",
      });
    }
  }
  if (ownFile !== null && lines.length > 0) {
    await doctor.writeOptions(ownFile, ownFileText(ownLines, lines));
  }
  if (hook !== null) await doctor.installStopHook(hook.unit, hook.configPath);
  await doctor.tell(config, statements);
  return true;
}
