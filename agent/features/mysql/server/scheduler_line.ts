/** The line that defers the event scheduler at a start by systemd, mysqld_safe or an operator. */
import { deferralLine } from "../../../../mysql/server/scheduler_start.ts";
import type { Version } from "../../../../mysql/version.ts";
import type { Config } from "../../../config/config_shape.ts";
import { changeOwnFile, ownLines } from "./own_file.ts";
import { readFiles } from "./server_changes.ts";

/** Adds or removes the line. Returns the file if it has changed. */
export async function setSchedulerLine(
  config: Config,
  version: Version,
  isWanted: boolean,
): Promise<string | null> {
  const { ownFile } = await readFiles(config, version);
  const isPresent = (await ownLines(ownFile)).some(({ name }) => name === deferralLine.name);
  if (ownFile === null || isPresent === isWanted) return null;
  await changeOwnFile(ownFile, { [isWanted ? "added" : "removed"]: [deferralLine] });
  return ownFile;
}
