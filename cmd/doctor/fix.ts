/** What `xenon doctor --fix` writes: shown first, and only with a yes. */
import type { HostFacts, HostFinding } from "../../agent/doctor/host_checks.ts";
import { ownFileText, type SettingFix } from "../../agent/doctor/setting_fixes.ts";
import { lacksStopHook, stopHookPath } from "../../agent/doctor/stop_hook.ts";
import type { SettingLine } from "../../mysql/eligibility.ts";
import { CommandError } from "../exit.ts";
import type { Doctor, Surroundings } from "../ports.ts";

interface Looked {
  readonly sight: HostFacts;
  readonly findings: readonly HostFinding[];
  /** Null if there is no configuration file yet. */
  readonly configPath: string | null;
}

/** True when something was written. */
export async function applyFixes(
  { sight, findings, configPath }: Looked,
  { yes }: { readonly yes: boolean },
  { world, programs, doctor }: Surroundings & { readonly doctor: Doctor },
): Promise<boolean> {
  const mends = findings.flatMap((one) => one.mend ?? []);
  const { login, config, stopHook } = sight;
  const hook = stopHook !== null && configPath !== null && lacksStopHook(stopHook, configPath)
    ? { unit: stopHook.unit, configPath }
    : null;
  if (mends.length === 0 && hook === null) return false;
  const { ownFile = null, ownLines = [] } = login?.kind === "in" ? login.options : {};
  const lines = mends.filter(isLine);
  const statements = mends.flatMap((one) => one.kind === "statement" ? [one.sql] : []);
  if (lines.length > 0) world.say(`Into ${ownFile}, for the next start of MySQL:`);
  for (const { name, value } of lines) world.say(`  ${name} = ${value}`);
  if (statements.length > 0) world.say("To MySQL, at once:");
  for (const sql of statements) world.say(`  ${sql}`);
  if (hook !== null) {
    world.say(`Into ${stopHookPath(hook.unit)}, followed by systemctl daemon-reload:`);
    world.say("  an ExecStop that runs xenon mysql prestop");
  }
  if (!yes) {
    const { interactive, ask } = await programs.openSetup();
    const next = "say --yes if that is what you want";
    if (!interactive) throw new CommandError("Cannot ask as this is no terminal", { next });
    if (!/^y(es)?$/i.test(await ask("Write all of that? (yes/no)"))) {
      throw new CommandError("Nothing was changed", {
        next: "see what is wrong with xenon doctor",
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

function isLine(mend: SettingFix): mend is SettingFix & SettingLine {
  return mend.kind === "line";
}
