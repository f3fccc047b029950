/**
 * The options for every start of mysqld: read-only, replication not started, semi-sync loaded but
 * off. A server becomes writable only by winning an election.
 */

import { dialectOf, type SemiSyncNames, type SemiSyncPluginNames } from "../sql/dialect.ts";
import { has } from "../capabilities.ts";
import type { Version } from "../version.ts";

/** The semi-sync timeout: 49 days, effectively infinite. */
const neverMs = 4_294_967_295;
const firstOption = "--super-read-only=ON";

/**
 * Command-line options. They override the option files, but persisted variables and an init_file
 * override them; see `next_start.ts`. `libraries` are the plugin libraries that the option file loads.
 */
export function readOnlyStartOptions(version: Version, libraries = ""): readonly string[] {
  const older = has(version, "the libraries semisync_master and semisync_slave");
  const namesOf = (old: string, now: string): SemiSyncNames | undefined => {
    if (older && libraries.includes(`semisync_${old}`)) return "master";
    return libraries.includes(`semisync_${now}`) ? "source" : undefined;
  };
  const ofSource = namesOf("master", "source");
  const ofReplica = namesOf("slave", "replica");
  const names = ofSource ?? ofReplica;
  const dialect = dialectOf(version, names, ofReplica ?? names);
  const { semiSyncSource: source, semiSyncReplica: replica, variables } = dialect;
  return [
    firstOption,
    variables.skipReplicaStart === "skip_replica_start"
      ? "--skip-replica-start=ON"
      : "--skip-slave-start",
    ...load(source, ofSource),
    ...load(replica, ofReplica),
    // The server must start even if the plugin is missing; doctor reports that.
    `--loose-${dashed(source.enabled)}=OFF`,
    `--loose-${dashed(replica.enabled)}=OFF`,
    `--loose-${dashed(source.timeout)}=${neverMs}`,
  ];
}

/** The arguments of a server without those that the agent has added, which come last. */
export function withoutStartOptions(args: readonly string[]): readonly string[] {
  const first = args.lastIndexOf(firstOption);
  const isAgents = first >= 0 && args.slice(first).some((arg) => arg.endsWith(`=${neverMs}`));
  return isAgents ? args.slice(0, first) : args;
}

/** From 8.0.26 on each plugin has an old and a new library. A server given both loads neither. */
function load(
  { library }: SemiSyncPluginNames,
  named: SemiSyncNames | undefined,
): readonly string[] {
  return named === undefined ? [`--plugin-load-add=${library}`] : [];
}

function dashed(name: string): string {
  return name.replaceAll("_", "-");
}
