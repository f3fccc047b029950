/** Runs `xenon restore --copy`. */
import { describeDefect } from "../../backup/restore/defects.ts";
import { clientFileOf, connectToRestored } from "../../backup/restore/replay_server.ts";
import { lockRestoreDirectory, readState, workName } from "../../backup/restore/restore_state.ts";
import { importTables } from "../../backup/table_import/import_tables.ts";
import { messageOf, quoteShell } from "../../lib/text.ts";
import { TableReader } from "../../mysql/verify/table_reader.ts";
import { openLocalCluster } from "../calls/connect.ts";
import { CommandError } from "../exit.ts";
import { defectsOfCopy, refuseOtherRows } from "./check_copy.ts";
import type { RestoreOptions } from "./options.ts";
import { connectToPrimary, throttled, whileAllVotersLag, type Writing } from "./primary.ts";

interface Copying extends Writing {
  /** Of a finished restore. */
  readonly directory: string;
}

/** `reasons` say why the copy is incomplete. */
export async function copyToPrimary(context: Copying, options: RestoreOptions) {
  const { copy = [], into, jsonAsText } = options;
  const { directory, screen } = context;
  const work = `${directory}/${workName}`;
  const state = await readState(work);
  if (state?.phase !== "done") {
    throw new CommandError(`There is no finished restore in ${directory}`, {
      next: "add --before, --time or --latest, or name its directory with --dir",
    });
  }
  const { defects = [] } = state;
  refuseOtherRows(defects, options);
  const clientFile = clientFileOf({ directory: work });
  const stop = `xenon restore --stop --dir ${quoteShell(directory)}`;
  await using resources = new AsyncDisposableStack();
  resources.use(await lockRestoreDirectory(directory));
  const restored = await connectToRestored(clientFile).catch((cause) => {
    throw new CommandError("The temporary server is not running", {
      cause,
      next: `run ${stop}, and restore again`,
    });
  });
  resources.use(restored);
  const cluster = await openLocalCluster(context);
  screen.line(`Copying to the primary from the restore ${state.request}`);
  try {
    const reasons = new Set(defectsOfCopy(defects).map(describeDefect));
    const [primary] = await connectToPrimary(context, cluster, resources, 1);
    const lines = await importTables({
      source: await TableReader.open(restored),
      primary: await TableReader.open(primary!),
      patterns: copy,
      into,
      jsonAsText,
      excluded: state.excluded ?? [],
      report(line) {
        reasons.add('see the lines that begin with "Not copied" or "Warning"');
        screen.line(line);
      },
      progress: throttled(context, cluster, whileAllVotersLag),
    });
    return { lines, reasons: [...reasons], kept: `The restored data is kept until ${stop}` };
  } catch (error) {
    const option = `--defaults-file=${quoteShell(clientFile)}`;
    throw new CommandError(messageOf(error), {
      details: [`mysql and mysqldump reach the restored data with ${option}`],
      next:
        `the restored data is kept: repeat the command without --before, --time or --latest, or run ${stop}`,
    });
  }
}
