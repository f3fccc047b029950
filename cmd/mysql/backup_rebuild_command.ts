/** The words of `xenon mysql backup`, `cancelbackup`, `restore` and `rebuildme`. */
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import { type CopyChoice, copyChoices } from "../../backup/copy_method.ts";
import type { CommonOptions } from "../options.ts";
import { commonOf, examples, type Found, parseNodes, type Tree } from "../arguments.ts";

export type BackupCommand =
  & { readonly group: "mysql"; readonly common: CommonOptions }
  & (
    | {
      readonly kind: "backup";
      /** The folder that holds backups, as it was typed. */
      readonly to: string;
      /** `host:port` of the donor's agent; null leaves the choice to the agent. */
      readonly from: string | null;
      readonly method: CopyChoice;
    }
    | { readonly kind: "cancelbackup" }
    | { readonly kind: "restore"; readonly from: string; readonly force: boolean }
  );

/** Adds all three to the group. */
export function addBackups(group: Tree, found: Found<BackupCommand>): void {
  addBackup(group, found);
  group.command("cancelbackup")
    .description("End the backup that runs on this host; nothing of it is kept")
    .addHelpText("after", examples("xenon mysql cancelbackup"))
    .action((_options, self) =>
      found({ group: "mysql", kind: "cancelbackup", common: commonOf(self) })
    );
  addRestore(group, found);
}

function addBackup(group: Tree, found: Found<BackupCommand>): void {
  group.command("backup")
    .summary("Copy the best follower into a new folder on this host, and verify it")
    .description(
      "Copy the best follower into a new folder below DIR on this host, and verify it. Nothing in " +
        "DIR is overwritten. Runs in the agent: Ctrl-C detaches",
    )
    .requiredOption(
      "--to <dir>",
      "Folder of backups: empty, absent, or with backups only",
      parseFolder,
    )
    .option("--from <endpoint>", "Agent of the node to copy", parseDonor)
    .addOption(
      new Option("--method <method>", "How to copy").choices(copyChoices).default(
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
    .summary("Make a backup the data of this host, which must have none")
    .description(
      "Make a backup the data of this host, which must have none and be in no cluster. All " +
        "checksums are compared first",
    )
    .requiredOption(
      "--from <dir>",
      "A backup, or a folder of backups: then the newest",
      parseFolder,
    )
    .option("--force", "Also restore a backup that lacks the rows of some tables")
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

function parseFolder(word: string): string {
  if (word === "" || /\p{Cc}/u.test(word)) throw new InvalidArgumentError("Wanted is a folder.");
  return word;
}

export interface RebuildCommand {
  readonly group: "mysql";
  readonly kind: "rebuildme";
  /** `host:port` of the donor's agent; null leaves the choice to the agent. */
  readonly from: string | null;
  readonly method: CopyChoice;
  readonly force: boolean;
  readonly dryRun: boolean;
  /** Do not ask whether the data of a healthy node shall go. */
  readonly yes: boolean;
  readonly common: CommonOptions;
}

/** Adds `rebuildme` to the group. */
export function addRebuild(group: Tree, found: Found<RebuildCommand>): void {
  group.command("rebuildme")
    .summary("Give this host a new copy of the cluster's data")
    .description(
      "Give this host a new copy of the cluster's data. The old data is moved aside and goes only " +
        "when the new server is in step. Runs in the agent: Ctrl-C detaches",
    )
    .option(
      "--from <endpoint>",
      "Agent of the node to copy, instead of the best follower",
      parseDonor,
    )
    .addOption(
      new Option("--method <method>", "How to copy").choices(copyChoices).default(
        "auto" as const,
      ),
    )
    .option("--force", "Also lose transactions that exist only here; they are saved if possible")
    .option("--dry-run", "Check everything, show the steps and touch nothing")
    .option("--yes", "Do not ask, on a terminal, whether the copy of a healthy node shall go")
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
export function parseDonor(word: string): string {
  const [node, ...others] = parseNodes(word);
  if (node === undefined || others.length > 0) {
    throw new InvalidArgumentError("Wanted is one node as host:port.");
  }
  return node;
}
