/**
 * The options with which every server is started: closed, replicating from nobody, and with
 * semi-sync loaded but off. A server opens only through an elected term, never by being started.
 */

import { dialectOf, type SemiSyncHalf, type SemiSyncNames } from "../sql/dialect.ts";
import { has } from "../capabilities.ts";
import type { Version } from "../version.ts";

/** Milliseconds after which a source would give up waiting for a replica: 49 days, which is never. */
const neverMs = 4_294_967_295;

/**
 * Options for the command line, where they win over the option file and persisted settings.
 * `libraries` are those that the option file names, as it writes them.
 */
export function readOnlyStartOptions(version: Version, libraries = ""): readonly string[] {
  const older = has(version, "the libraries semisync_master and semisync_slave");
  const wordsOf = (old: string, now: string): SemiSyncNames | undefined => {
    if (older && libraries.includes(`semisync_${old}`)) return "master";
    return libraries.includes(`semisync_${now}`) ? "source" : undefined;
  };
  const ofSource = wordsOf("master", "source");
  const ofReplica = wordsOf("slave", "replica");
  const words = ofSource ?? ofReplica;
  const dialect = dialectOf(version, words, ofReplica ?? words);
  const { semiSyncSource: source, semiSyncReplica: replica, variables } = dialect;
  return [
    "--super-read-only=ON",
    variables.skipReplicaStart === "skip_replica_start"
      ? "--skip-replica-start=ON"
      : "--skip-slave-start",
    ...load(source, ofSource),
    ...load(replica, ofReplica),
    // Where the build has no such plugin, the server shall still start; doctor names what is missing.
    `--loose-${dashed(source.enabled)}=OFF`,
    `--loose-${dashed(replica.enabled)}=OFF`,
    `--loose-${dashed(source.timeout)}=${neverMs}`,
  ];
}

/** From 8.0.26 on each half has an old and a new library, and a server that is given both loads neither. */
function load({ library }: SemiSyncHalf, named: SemiSyncNames | undefined): readonly string[] {
  return named === undefined ? [`--plugin-load-add=${library}`] : [];
}

function dashed(name: string): string {
  return name.replaceAll("_", "-");
}
