/** The options of `xenon undo`. */
import { type CommandLine, outputOption } from "../arguments.ts";
import { withRepositoryOptions } from "../backup/repository_options.ts";
import { parseGtid } from "../restore/options.ts";

export function undoOptions(line: CommandLine) {
  const own = line.argument("<gtid>", "The transaction, as xenon backup find prints it", parseGtid)
    .option("--dry-run", "Show the rows and conflicts, and change no row", false)
    .option("--yes", "Do not ask for confirmation", false)
    .option("--conflicts <file>", "New file for the rows that are not restored")
    .option("--dir <directory>", "Directory of the temporary server")
    .option("--mysqld <path>", "The MySQL server program")
    .addOption(outputOption());
  return withRepositoryOptions(own);
}

export type UndoFlags = ReturnType<ReturnType<typeof undoOptions>["opts"]>;
