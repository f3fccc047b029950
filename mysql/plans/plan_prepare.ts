/**
 * The settings and plugins that a voter needs. Applied once per mysqld process, without a leader.
 */

import { dialectOfFacts, type ServerFacts } from "../facts/facts.ts";
import { type Plan, refuse, run, type Statement, statement } from "./plan.ts";
import { has } from "../capabilities.ts";
import { quoteString } from "../sql/quote.ts";
import type { Version } from "../version.ts";
import {
  disableBinaryLog,
  installPlugin,
  superReadOnlyOffNow,
  superReadOnlyOn,
} from "./statements.ts";

/**
 * replica_net_timeout. MySQL's default of 60 s would leave a primary without acknowledgements for a
 * minute after a lost connection.
 */
const netTimeoutSeconds = 4;

/**
 * Persists a read-only start without replication, and installs both semi-sync plugins. Writes no
 * transaction. With `requestWaits`, setting super_read_only would wait for the applier.
 */
export function preparePlan(facts: ServerFacts, { requestWaits = false } = {}): Plan {
  if (!facts.superReadOnly || !facts.readOnly) {
    return refuse("super_read_only must be ON first: fence the server");
  }
  const dialect = dialectOfFacts(facts);
  const persist = requestWaits
    ? persistReadOnly(facts)
    : dialect.persistReadOnly.map((sql) => statement(sql, "make the next start read-only"));
  const { replicaNetTimeout } = dialect.variables;
  const timeout = `SET GLOBAL ${replicaNetTimeout} = ${netTimeoutSeconds}`;
  const netTimeout = statement(timeout, "shorten replica_net_timeout");
  const missing = [
    ...facts.semiSyncSource.installed ? [] : [dialect.semiSyncSource],
    ...facts.semiSyncReplica.installed ? [] : [dialect.semiSyncReplica],
  ];
  const plugins = [
    ...removeStaleEntries(facts.version, missing),
    ...missing.map((names) => installPlugin(names)),
  ];
  if (plugins.length === 0) return run(...persist, netTimeout);
  // The server refuses plugins under super_read_only; read_only stays and keeps ordinary clients out.
  return run(
    ...persist,
    netTimeout,
    superReadOnlyOffNow,
    ...plugins,
    superReadOnlyOn,
  );
}

/** Affects only the next start, as for a primary that was adopted while it ran. */
export function persistReadOnly(facts: ServerFacts): readonly Statement[] {
  return dialectOfFacts(facts).persistReadOnly.map((sql) =>
    statement(sql.replace(/^SET PERSIST /, "SET PERSIST_ONLY "), "make the next start read-only", {
      mayFail: true,
    })
  );
}

const pluginAliases = [
  ["rpl_semi_sync_master", "rpl_semi_sync_source"],
  ["rpl_semi_sync_slave", "rpl_semi_sync_replica"],
] as const;

/**
 * A plugin that mysql.plugin lists under both its old and its new name is not loaded, and cannot be
 * installed again. The entries are unused, so they are deleted.
 */
function removeStaleEntries(
  version: Version,
  missing: readonly { readonly plugin: string }[],
): readonly Statement[] {
  const names = pluginAliases.filter((pair) =>
    missing.some(({ plugin }) => pair.some((name) => name === plugin))
  )
    .flat();
  if (names.length === 0 || !has(version, "the libraries semisync_source and semisync_replica")) {
    return [];
  }
  const list = names.map(quoteString).join(", ");
  return [
    disableBinaryLog,
    statement(
      `DELETE FROM mysql.plugin WHERE name IN (${list})`,
      "remove stale semi-sync entries from mysql.plugin",
      { connection: "marker", mayFail: true },
    ),
  ];
}
