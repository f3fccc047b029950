/** The difference between a recovery and a staging copy, which `xenon init` sets up after the same restore. */
import type { FoundConfig } from "../../agent/config/config.ts";
import { withoutControls } from "../../agent/diagnosis/cluster/text.ts";
import { CLONE_USER } from "../../agent/schemas/jobs.ts";
import { abbreviateNames } from "../../backup/physical/copy_losses.ts";
import { messageOf, plural } from "../../lib/text.ts";
import { requireConfirmation } from "../confirm.ts";
import { CommandError } from "../exit.ts";
import { readConfig } from "../lookup.ts";
import type { CommandContext, Environment, Setup } from "../ports.ts";
import { digestOfCopy, readRestored, type Restored, restoredPath } from "./restored.ts";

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
    return restored;
  }
  env.report(`Using the login and settings in ${path}, without the repository`);
  const kept = Object.entries(settings).filter(([key]) => !key.startsWith("repository."));
  return { ...restored, settings: Object.fromEntries(kept) };
}

/** A recovery runs the original's scheduled events and takes its repository over, which a copy must not. */
export async function requireLostOriginal(
  context: CommandContext,
  found: FoundConfig,
): Promise<void> {
  const config = readConfig(found);
  const { url } = config.repository;
  const repository = await context.services.loadRepository();
  // A recovery must also be possible without the repository.
  const owner = await repository.findRunningOwner(context, config).catch((error) => {
    context.env.report(
      `Warning: cannot see whether the original cluster is running: ${messageOf(error)}`,
    );
    return null;
  });
  const staging = "to make a copy, add --staging";
  if (owner !== null) {
    throw new CommandError(
      `Cannot replace the cluster ${owner}: it is still running, and archives to ${url}. ` +
        "Both clusters would run its scheduled events",
      { next: `${staging}; to replace it, stop its agents and servers, and repeat the command` },
    );
  }
  // The original may only be down, or this may be a copy of its repository.
  await requireConfirmation(context, {
    question: `This cluster will run the original's scheduled events, and take over ${url}. ` +
      "Is the original permanently shut down?",
    withoutTerminal: "continue",
    next: staging,
  });
}

/** `init --invite` keeps an existing configuration, which may have been written without --staging. */
export async function prepareConfiguredStaging(found: FoundConfig, ports: Ports): Promise<void> {
  const { url } = readConfig(found).repository;
  if (url) {
    // The record is removed when the server is made writable.
    const isRestored = await readRestored(ports.env, found.path) !== null;
    const problem = `Cannot set up a staging copy: ${found.path} names the repository ${url}`;
    const next = isRestored
      ? "add --force to write a new configuration"
      : "if that is the original's, remove the section [repository], restart the agent, and " +
        "disable the scheduled events; then run xenon invite";
    throw new CommandError(problem, { next });
  }
  await prepareStaging(found, ports);
}

export async function prepareStaging(
  found: FoundConfig,
  { setup, env }: Ports,
): Promise<void> {
  const restored = await readRestored(env, found.path);
  if (restored === null) return;
  const { login, originalAdmin, settings } = restored;
  const config = readConfig(found);
  const replicationUser = settings["replication.user"]?.toString() ?? config.replication.user;
  const { disabled, hasFederated, accounts } = await setup.prepareStaging(config, {
    original: [replicationUser, CLONE_USER, ...originalAdmin === undefined ? [] : [originalAdmin]],
    restoredAdmin: login.mysqlAdmin,
    newSecret: () => setup.newSecret(),
  });
  if (accounts.length > 0) {
    const names = withoutControls(accounts.join(", "));
    env.report(`Replaced the original's passwords with random ones: ${names}`);
  }
  await removeCopies(restored, { setup, env });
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

/** Any other file is the user's, and may be the only copy of a key. */
async function removeCopies(
  { copies = {}, settings }: Restored,
  { setup, env }: Ports,
): Promise<void> {
  for (const [path, digest] of Object.entries(copies)) {
    const text = await env.readText(path);
    if (text === undefined || digestOfCopy(text) !== digest) continue;
    await setup.removeFile(path);
    env.report(`Deleted ${path}, which the restore had copied`);
  }
  for (const path of secretFileKeys.flatMap((key) => settings[key]?.toString() ?? [])) {
    if (await env.readText(path) === undefined) continue;
    env.report(`Remove this secret of the original's repository from this host: ${path}`);
  }
}
