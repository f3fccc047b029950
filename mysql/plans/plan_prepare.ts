/** What a server needs before it can be a voter, and that needs nobody's leave: once for each of its runs. */

import { dialectOfFacts, type ServerFacts } from "../facts/facts.ts";
import { type Plan, refuse, run, type Statement, statement } from "./plan.ts";
import { has } from "../capabilities.ts";
import { quoteString } from "../sql/quote.ts";
import type { Version } from "../version.ts";

/**
 * A receiver whose source fell silent connects anew after so long; MySQL's own 60 would leave a leader
 * without acknowledgements for a minute.
 */
const netTimeoutSeconds = 4;

/** The library is loaded already. */
const installedAlready = [1125, 1968];

/**
 * Closed and quiet after the next restart too, and both halves of semi-sync there before they are needed.
 * Nothing of this writes a transaction.
 */
export function preparePlan(facts: ServerFacts): Plan {
  if (!facts.superReadOnly || !facts.readOnly) {
    return refuse("super_read_only is OFF and must be ON before it is prepared: fence it first");
  }
  const dialect = dialectOfFacts(facts);
  const persist = dialect.persistClosed.map((sql) => statement(sql, "make the next start closed"));
  const { replicaNetTimeout } = dialect.variables;
  const timeout = `SET GLOBAL ${replicaNetTimeout} = ${netTimeoutSeconds}`;
  const quiet = statement(timeout, "notice a silent source soon");
  const missing = [
    ...facts.semiSyncSource.installed ? [] : [dialect.semiSyncSource],
    ...facts.semiSyncReplica.installed ? [] : [dialect.semiSyncReplica],
  ];
  const plugins: Statement[] = [...forgetTwins(facts.version, missing)];
  for (const half of missing) {
    const sql = `INSTALL PLUGIN ${half.plugin} SONAME ${quoteString(half.library)}`;
    plugins.push(statement(sql, `install the plugin ${half.plugin}`, {
      deadline: "thread",
      allowedErrors: installedAlready,
    }));
  }
  if (plugins.length === 0) return run(...persist, quiet);
  // The server refuses plugins under super_read_only; read_only stays and keeps ordinary clients out.
  return run(
    ...persist,
    quiet,
    statement("SET GLOBAL super_read_only = OFF", "admit the agent, clients stay read-only"),
    ...plugins,
    statement("SET GLOBAL super_read_only = ON", "close the server again"),
  );
}

/** For a primary that was adopted while it ran: only its next start is affected. */
export function persistReadOnly(facts: ServerFacts): readonly Statement[] {
  return dialectOfFacts(facts).persistClosed.map((sql) =>
    statement(sql.replace("SET PERSIST ", "SET PERSIST_ONLY "), "make the next start read-only", {
      mayFail: true,
    })
  );
}

const twins = [
  ["rpl_semi_sync_master", "rpl_semi_sync_source"],
  ["rpl_semi_sync_slave", "rpl_semi_sync_replica"],
] as const;

/**
 * A half that the server remembers by its old and its new name is loaded by neither, and what it remembers
 * cannot be installed again. Nobody uses such an entry, as the half is missing.
 */
function forgetTwins(
  version: Version,
  missing: readonly { readonly plugin: string }[],
): readonly Statement[] {
  const names = twins.filter((pair) =>
    missing.some(({ plugin }) => pair.some((one) => one === plugin))
  )
    .flat();
  if (names.length === 0 || !has(version, "the libraries semisync_source and semisync_replica")) {
    return [];
  }
  const apart = { connection: "marker" } as const;
  const list = names.map(quoteString).join(", ");
  return [
    statement("SET SESSION sql_log_bin = 0", "leave this server's plugins out of the log", apart),
    statement(
      `DELETE FROM mysql.plugin WHERE name IN (${list})`,
      "forget halves of semi-sync that were not loaded",
      { ...apart, mayFail: true },
    ),
  ];
}
