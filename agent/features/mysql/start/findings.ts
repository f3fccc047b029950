/** The warnings about a start of mysqld that would not be safe. Pure. */
import { has } from "../../../../mysql/capabilities.ts";
import {
  initFileEffects,
  loadsPersisted,
  missingOptions,
} from "../../../../mysql/server/next_start.ts";
import type { Version } from "../../../../mysql/version.ts";
import { listed } from "../../../diagnosis/cluster/text.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import type { Start, StartFacts } from "./start_files.ts";

const name = "start_unsafe";

export const acceptsWrites = "accept writes that the primary lacks";
const replicates = "replicate from a former primary";

/** What the agent cannot correct, because it is in the operator's files or arguments. */
export function checkStart(start: Start, version: Version): readonly Finding[] {
  const { options, initFile } = start;
  const findings: Finding[] = [];
  const missing = start.knowsOptions ? missingOptions(options, version) : [];
  if (missing.length > 0) {
    const ignores = has(version, "SET PERSIST") && !loadsPersisted(options, version);
    const cause = ignores ? "is set to ignore persisted variables" : "cannot persist that";
    const effect = missing.includes("super_read_only") ? acceptsWrites : replicates;
    const lines = missing.map((option) => `"${option} = ON"`).join(" and ");
    findings.push({
      name,
      message: `MySQL's options do not turn on ${missing.join(" and ")}, and it ${cause}, so ` +
        `after a start by systemd, mysqld_safe or an operator it can ${effect}`,
      fix: `add ${lines} to [mysqld] in my.cnf, and remove other values from all option files ` +
        "and from mysqld's arguments",
    });
  }
  const effects = initFileEffects(initFile?.text ?? "");
  if (effects.writable || effects.replicates) {
    const [statement, effect] = effects.writable
      ? ["turns read_only or super_read_only off", acceptsWrites]
      : ["starts replication", replicates];
    findings.push({
      name,
      message:
        `the init_file ${initFile?.path} ${statement}, so after a restart MySQL can ${effect}`,
      fix: "remove that statement from the file",
    });
  }
  return findings;
}

/** Whether the files show that the start is writable. `addsOptions` is true if the agent runs mysqld. */
export function startsWritable(
  { own: { options, initFile, knowsOptions }, version }: StartFacts,
  addsOptions: boolean,
): boolean {
  return initFileEffects(initFile?.text ?? "").writable ||
    !addsOptions && knowsOptions && missingOptions(options, version).includes("super_read_only");
}

export function checkReadable({ unreadable }: StartFacts): readonly Finding[] {
  if (unreadable.length === 0) return [];
  const message = `the agent may not read ${listed(unreadable, "and")}, so it cannot check that ` +
    "MySQL restarts read-only";
  return [{
    name,
    severity: "note",
    message,
    fix: "give the agent's user read access, and keep an init_file below 4 MB",
  }];
}

/** The persisted variables that the agent leaves to the operator. */
export function checkPersisted(
  { persisted, own, version }: StartFacts,
  running: { readonly relayLogRecovery: boolean },
): readonly Finding[] {
  if (persisted === null || !loadsPersisted(own.options, version)) return [];
  const reset = (variable: string, message: string): Finding => {
    const sql = `RESET PERSIST IF EXISTS ${variable}`;
    return { name, message, fix: `run in MySQL: ${sql}`, sql };
  };
  const findings: Finding[] = [];
  if (persisted.get("read_only")?.value === "OFF") {
    const message = "read_only = OFF is persisted, so MySQL restarts writable unless the agent " +
      "has persisted super_read_only after it";
    findings.push(reset("read_only", message));
  }
  // doctor reports the running value.
  if (persisted.get("relay_log_recovery")?.value === "ON" && !running.relayLogRecovery) {
    const message = "relay_log_recovery = ON is persisted, so the next start of MySQL discards " +
      "acknowledged transactions";
    findings.push(reset("relay_log_recovery", message));
  }
  return findings;
}
