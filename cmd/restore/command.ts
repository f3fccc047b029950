/** The command line of `xenon restore`. */
import { InvalidArgumentError } from "@commander-js/extra-typings";
import { command } from "../command.ts";
import { restoreOptions } from "./options.ts";

export const restoreCommand = command({
  name: "restore",
  description: "Restore a point in time, into a temporary server or an empty host",
  examples: [
    "xenon restore --time '2026-07-31 15:58:33+02:00' --dry-run",
    "xenon restore --before 3e11fa47-71ca-11e1-9e33-c80aa9429562:2301",
    "xenon restore --latest --repository /backup/xenon --datadir /var/lib/mysql",
  ],
  options: restoreOptions,
  async run(context, options) {
    if (!(options.time || options.before || options.latest || options.stop)) {
      throw new InvalidArgumentError("one of --time, --before, --latest or --stop is required");
    }
    return await (await context.services.loadRestore()).restore(context, options);
  },
});
