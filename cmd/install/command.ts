/** Declares `xenon install` and `xenon uninstall`. Their code is loaded on demand. */
import { command } from "../command.ts";

export const installCommand = command({
  name: "install",
  summary: "Install or upgrade this program on a host without the package",
  description: "Install this program with its systemd units, the xenoncli link and the publish " +
    "recipes, or replace another version and restart its agent. Edited files are kept",
  examples: ["xenon install"],
  run: async (context) => await (await context.services.loadInstall()).install(context),
});

export const uninstallCommand = command({
  name: "uninstall",
  summary: "Remove what xenon install has installed",
  description: "Stop the agent, and remove what xenon install has installed, with the cluster " +
    "secret and xenon's certificates, state and log. A cluster member refuses",
  examples: ["xenon uninstall", "xenon uninstall --yes"],
  options: (line) => line.option("--yes", "Do not ask for confirmation", false),
  run: async (context, options) =>
    await (await context.services.loadInstall()).uninstall(context, options),
});
