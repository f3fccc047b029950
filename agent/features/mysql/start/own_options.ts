/** The options of a safe start on a server that cannot persist them, in xenon's own option file. */
import { accessSync, constants } from "node:fs";
import { dirname } from "node:path";
import { missingOptions } from "../../../../mysql/server/next_start.ts";
import { readOwnLines } from "../../../../mysql/server/option_files.ts";
import { readIfPossible } from "../../../../lib/files.ts";
import type { Config } from "../../../config/config_shape.ts";
import { readFiles, writeOwnFile } from "../server/server_changes.ts";
import type { Start, StartFacts } from "./start_files.ts";

/** Writes the options that are missing. Returns a message, or null if it has changed nothing. */
export async function completeOptions(config: Config, facts: StartFacts): Promise<string | null> {
  const { own, repeated, version } = facts;
  const starts = [own, repeated ?? own].filter(({ knowsOptions }) => knowsOptions);
  const missing = new Set(starts.flatMap(({ options }) => missingOptions(options, version)));
  if (missing.size === 0) return null;
  const { ownFile } = await readFiles(config, version);
  if (ownFile === null) return null;
  // A later file or an argument overrides the lines that are there already.
  for (const { name, value } of readOwnLines(readIfPossible(ownFile) ?? "") ?? []) {
    if (value === "ON") missing.delete(name);
  }
  const lines = [...missing].map((name) => ({ name, value: "ON" }));
  if (lines.length === 0 || !await writeOwnFile(ownFile, lines)) return null;
  return `Turned on ${[...missing].join(" and ")} in ${ownFile}, because MySQL must start ` +
    "read-only and without replication";
}

/** Whether this start lacks super_read_only, and `completeOptions` is not known to correct that. */
export async function staysWritable(
  config: Config,
  { options, knowsOptions }: Start,
  { version }: StartFacts,
): Promise<boolean> {
  if (!knowsOptions || !missingOptions(options, version).includes("super_read_only")) return false;
  const { ownFile, written } = await readFiles(config, version);
  if (ownFile === null) return true;
  // xenon's own line is from a release of the cluster. Any other could override a new one.
  const isSet = [...options.keys()].some((name) => /super[-_]read[-_]only/.test(name));
  if (isSet && written.get("super_read_only")?.file !== ownFile) return true;
  try {
    accessSync(dirname(ownFile), constants.W_OK);
    return false;
  } catch {
    return true;
  }
}
