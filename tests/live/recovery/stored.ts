/** The backups and repositories of earlier releases. Their directory's README describes them. */
import { existsSync } from "node:fs";
import { Repository } from "../../../backup/repository/repository.ts";
import type { Connection } from "../../../mysql/client/client.ts";
import { runStatements } from "../../../sandbox/sandbox.ts";
import { whyMissing } from "../../programs.ts";
import { testWithSeries } from "../support/series.ts";
import { RecoveryLab } from "./recovery_lab.ts";
import { shell } from "./repository_steps.ts";

const archives = new URL("../../fixtures/stored/backups", import.meta.url).pathname;

export const storedReleases = ["0.3.0", "0.4.0", "0.7.0", "0.8.0"] as const;
export const storedPassword = "stored";

export const rowsInFirstBackup = orders(3, 0);
export const rowsBeforeMistake = orders(6, 0);
export const latestRows = orders(10, 6);

function orders(count: number, emptied: number): readonly string[] {
  return Array.from({ length: count }, (_, at) => at < emptied ? "" : `order ${at + 1}`);
}

export async function notesOn(connecting: Promise<Connection>): Promise<readonly unknown[]> {
  const rows = await runStatements(connecting, "SELECT note FROM shop.orders ORDER BY id");
  return rows.map(({ note }) => note);
}

export async function unpack(name: string, directory: string): Promise<void> {
  const env = { ARCHIVE: `${archives}/${name}.tar.xz`, TO: directory };
  await shell('tar --no-same-owner -xf "$ARCHIVE" -C "$TO"', "", env);
}

export function factsIn(directory: string): { beforeMistake: string; mistake: string } {
  return JSON.parse(Deno.readTextFileSync(`${directory}/facts.json`));
}

export interface Stored {
  readonly lab: RecoveryLab;
  readonly repository: Repository;
  /** The options with which a command reaches it. */
  readonly access: readonly string[];
}

/** Runs a test with a copy of the repository, and with the MySQL series that wrote it. */
export function testStored(
  release: typeof storedReleases[number],
  name: string,
  body: (stored: Stored) => Promise<void>,
): Promise<void> {
  const needs = { series: ["8.0"], later: whyMissing("age") } as const;
  return testWithSeries(`a repository of ${release} ${name}`, needs, async (_, [mysqld]) => {
    await using lab = new RecoveryLab(mysqld!);
    await unpack(`repository-${release}`, lab.directory);
    const location = { kind: "directory", path: `${lab.directory}/repository` } as const;
    const keyFile = existsSync(`${lab.directory}/key`) ? `${lab.directory}/key` : null;
    const repository = await Repository.open({ location, keyFile, bytesPerSecond: 0 });
    const access = ["--repository", location.path, ...keyFile ? ["--key-file", keyFile] : []];
    await body({ lab, repository, access });
  });
}
