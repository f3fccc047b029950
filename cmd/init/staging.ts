/** The difference between a recovery and a staging copy, which `xenon init` sets up after the same restore. */
import type { FoundConfig } from "../../agent/config/config.ts";
import { withoutControls } from "../../agent/diagnosis/cluster/text.ts";
import { abbreviateNames } from "../../backup/physical/copy_losses.ts";
import { plural } from "../../lib/text.ts";
import { CommandError } from "../exit.ts";
import { readConfig } from "../lookup.ts";
import type { Environment, Setup } from "../ports.ts";
import { readRestored, type Restored, restoredPath } from "./restored.ts";

interface Ports {
  readonly setup: Setup;
  readonly env: Environment;
}

const secretFileKeys = ["repository.key-file", "repository.s3-credentials-file"];

/** Reports and returns what the new configuration takes from a restore; null if there was none. */
export async function inheritFromRestore(
  env: Environment,
  configPath: string,
  { staging = false }: { readonly staging?: boolean },
): Promise<Restored | null> {
  const path = restoredPath(configPath);
  const restored = await readRestored(env, configPath);
  if (restored === null) {
    if (!staging) return null;
    throw new CommandError(
      `Cannot set up a staging copy: there is no record of a restore in ${path}`,
      {
        next:
          "first run xenon restore --datadir as root, into the data directory of a host without xenon.toml",
      },
    );
  }
  const { settings } = restored;
  if (!staging) {
    env.report(`Using the login, repository and settings in ${path}`);
    env.report(
      `This cluster will take over the repository ${settings["repository.url"]}. ` +
        "A copy of a cluster that still exists needs --staging instead",
    );
    return restored;
  }
  env.report(`Using the login and settings in ${path}, without the repository`);
  // They are not deleted, because one may be the only copy of a key.
  const files = secretFileKeys.flatMap((key) => settings[key] ?? []).join(" and ");
  if (files !== "") {
    env.report(`Remove the secrets of the original's repository from this host: ${files}`);
  }
  const kept = Object.entries(settings).filter(([key]) => !key.startsWith("repository."));
  return { ...restored, settings: Object.fromEntries(kept) };
}

/** `init --invite` keeps an existing configuration, which may have been written without --staging. */
export async function prepareConfiguredStaging(found: FoundConfig, ports: Ports): Promise<void> {
  const { url } = readConfig(found).repository;
  // The record is removed when the server is made writable.
  const isRestored = await readRestored(ports.env, found.path) !== null;
  if (url) {
    const problem = `Cannot set up a staging copy: ${found.path} names the repository ${url}`;
    const next = isRestored
      ? "add --force to write a new configuration"
      : "if that is the original's, remove the section [repository], restart the agent, and " +
        "disable the scheduled events; then run xenon invite";
    throw new CommandError(problem, { next });
  }
  if (isRestored) await prepareStaging(found, ports);
}

export async function prepareStaging(
  found: FoundConfig,
  { setup, env }: Ports,
): Promise<void> {
  const { disabled, hasFederated } = await setup.prepareStaging(readConfig(found));
  if (disabled.length > 0) {
    const names = withoutControls(abbreviateNames(disabled));
    env.report(`Disabled ${plural(disabled.length, "scheduled event")}: ${names}`);
  }
  if (!hasFederated) return;
  env.report(
    "Warning: FEDERATED tables write to the same remote servers as in the original cluster: " +
      'remove "federated" from the option file of each staging host, and restart MySQL',
  );
}
