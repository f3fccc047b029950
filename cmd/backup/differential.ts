/** Runs `xenon backup differential`, which changes a setting that the repository stores. */
import { Repository } from "../../backup/repository/repository.ts";
import { type Outcome, success } from "../exit.ts";
import { optionalConfig } from "../lookup.ts";
import type { CommandContext } from "../ports.ts";
import { type RepositoryFlags, settingsFor } from "./repository_options.ts";

export async function differential(
  context: CommandContext,
  flags: RepositoryFlags,
  state: "on" | "off",
): Promise<Outcome> {
  const settings = settingsFor(flags, await optionalConfig(context, flags));
  const repository = await Repository.open(settings, { catalogOnly: true });
  await repository.setDifferentials(state === "on");
  const effect = state === "on"
    ? "Full backups are now weekly, so repository.keep-count keeps that many weeks"
    : "The existing ones stay until they expire";
  return success(`Differential backups are ${state} in ${repository.location}. ${effect}\n`);
}
