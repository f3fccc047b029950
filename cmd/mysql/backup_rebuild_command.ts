/** Command definitions of `xenon mysql backup`, `cancelbackup`, `restore` and `rebuildme`. */
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import { type CopyChoice, copyChoices } from "../../backup/copy_method.ts";
import type { CommonOptions } from "../options.ts";
import { commonOf, examples, type Found, parseNodes, type Tree } from "../arguments.ts";

export type BackupCommand =
  & { readonly group: "mysql"; readonly common: CommonOptions }
  & (
    | {
      readonly kind: "backup";
      /** The backup directory, as typed. */
      readonly to: string;
      /** `host:port` of the donor's agent. If null, the agent chooses. */
      readonly from: string | null;
      readonly method: CopyChoice;
    }
    | { readonly kind: "cancelbackup" }
    | { readonly kind: "restore"; readonly from: string; readonly force: boolean }
  );

export function addBackups(group: Tree, found: Found<BackupCommand>): void {
  addBackup(group, found);
  group.command("cancelbackup")
    .description("Cancel the running backup and delete its files")
    .addHelpText("after", examples("xenon mysql cancelbackup"))
    .action((_options, self) =>
      found({ group: "mysql", kind: "cancelbackup", common: commonOf(self) })
    );
  addRestore(group, found);
}

function addBackup(group: Tree, found: Found<BackupCommand>): void {
  group.command("backup")
    .summary("Back up a replica to a directory on this host")
    .description(
      "Back up the best replica to a new subdirectory of DIR on this host, and verify the backup. " +
        "Nothing in DIR is overwritten. Runs in the agent: Ctrl-C detaches",
    )
    .requiredOption(
      "--to <dir>",
      "Backup directory; must be new, empty, or contain only backups",
      parseDirectory,
    )
    .option("--from <node>", "Node to back up (default: the best replica)", parseDonor)
    .addOption(
      new Option("--method <method>", "Copy method").choices(copyChoices).default(
        "auto" as const,
      ),
    )
    .addHelpText(
      "after",
      examples("xenon mysql backup --to=/backup/mysql", "xenon jobs follow", "xenon jobs cancel"),
    )
    .action(({ to, from, method }, self) =>
      found({
        group: "mysql",
        kind: "backup",
        to,
        from: from ?? null,
        method,
        common: commonOf(self),
      })
    );
}

function addRestore(group: Tree, found: Found<BackupCommand>): void {
  group.command("restore")
    .summary("Restore a backup to this host")
    .description(
      "Restore a backup to this host, which must have no data and must not be a cluster member. " +
        "All checksums are verified first",
    )
    .requiredOption(
      "--from <dir>",
      "A backup, or a directory of backups to restore the newest from",
      parseDirectory,
    )
    .option("--force", "Restore even if the backup lacks the rows of some tables")
    .addHelpText(
      "after",
      examples(
        "xenon mysql restore --from=/backup/mysql",
        "xenon mysql restore --from=/backup/mysql/2026-11-25T02-00-00Z",
      ),
    )
    .action(({ from, force = false }, self) =>
      found({ group: "mysql", kind: "restore", from, force, common: commonOf(self) })
    );
}

function parseDirectory(text: string): string {
  if (text === "" || /\p{Cc}/u.test(text)) throw new InvalidArgumentError("Expected a directory.");
  return text;
}

export interface RebuildCommand {
  readonly group: "mysql";
  readonly kind: "rebuildme";
  /** `host:port` of the donor's agent. If null, the agent chooses. */
  readonly from: string | null;
  readonly method: CopyChoice;
  readonly force: boolean;
  readonly dryRun: boolean;
  /** Skip the confirmation before replacing a healthy node's data. */
  readonly yes: boolean;
  readonly common: CommonOptions;
}

export function addRebuild(group: Tree, found: Found<RebuildCommand>): void {
  group.command("rebuildme")
    .summary("Rebuild this node from another member")
    .description(
      "Rebuild this node from another member. The old data directory is kept until the rebuilt " +
        "replica has caught up. Runs in the agent: Ctrl-C detaches",
    )
    .option(
      "--from <node>",
      "Donor to copy from (default: the best replica)",
      parseDonor,
    )
    .addOption(
      new Option("--method <method>", "Copy method").choices(copyChoices).default(
        "auto" as const,
      ),
    )
    .option(
      "--force",
      "Discard transactions that only this node has; they are saved to files if possible",
    )
    .option("--dry-run", "Run the checks and show the steps; change nothing")
    .option("--yes", "Do not ask for confirmation before rebuilding a healthy node")
    .addHelpText(
      "after",
      examples(
        "xenon mysql rebuildme --dry-run",
        "xenon mysql rebuildme --from=192.168.0.154:8801",
        "xenon jobs follow",
      ),
    )
    .action(({ from, method, force, dryRun, yes }, self) =>
      found({
        group: "mysql",
        kind: "rebuildme",
        from: from ?? null,
        method,
        force: force ?? false,
        dryRun: dryRun ?? false,
        yes: yes ?? false,
        common: commonOf(self),
      })
    );
}

/** One agent as `host:port`. */
export function parseDonor(text: string): string {
  const [node, ...others] = parseNodes(text);
  if (node === undefined || others.length > 0) {
    throw new InvalidArgumentError("Expected one node as host:port.");
  }
  return node;
}
