/**
 * The findings for objects that differ between a replica and the primary. Either server may have the
 * only copy of something, so no advice is to rebuild.
 */
import { truncate } from "../../../lib/text.ts";
import { grantStatement } from "../../../mysql/objects/account_sources.ts";
import type { Difference } from "../../../mysql/objects/compare.ts";
import { canCopy } from "../../../mysql/objects/definitions.ts";
import { classicHashing, isReplicated, type Kind } from "../../../mysql/objects/kinds.ts";
import { quoteAccount } from "../../../mysql/sql/quote.ts";
import { type Finding, passed, remedyOf } from "../registry/finding.ts";
import type { ObjectReport } from "../../schemas/objects.ts";

/** The objects of one kind that differ in the same way. */
export interface DifferenceGroup {
  readonly kind: Kind;
  readonly state: Difference["state"];
  readonly keys: readonly Difference["key"][];
  readonly partial: boolean;
  /** The difference may be harmless or intended. */
  readonly isNote: boolean;
  /** `doctor --fix` has failed to create the objects. */
  readonly refused?: true;
}

const name = "objects_differ";
const namedMax = 5;
/** A status has room for 64 warnings of all checks. */
const warningsMax = 16;
const unshownOptions =
  "it omits a retained password and limits of 0, so also run ALTER USER with " +
  "DISCARD OLD PASSWORD once no client uses that, and with 0 for each limit that only the other " +
  "server shows";
const triggerDump = "--no-data --no-create-info --add-drop-trigger --set-gtid-purged=OFF";

export function differenceGroups(
  { results, sameSeries }: Pick<ObjectReport, "results" | "sameSeries">,
): readonly DifferenceGroup[] {
  return results.flatMap(({ kind, differences, partial }) => {
    // What is built into one series is a plugin or a component in another.
    const mayDiffer = kind === "password" || !sameSeries && ["plugin", "component"].includes(kind);
    const bySeverity = Map.groupBy(differences, ({ setOnPrimary }) => mayDiffer && !setOnPrimary);
    return [...bySeverity].flatMap(([isNote, alike]) =>
      [...Map.groupBy(alike, ({ state, refused }) => `${state} ${refused}`).values()].map(
        (list) => {
          const { state, refused } = list[0]!;
          const keys = list.map(({ key }) => key);
          return { kind, state, keys, partial, isNote, ...refused && { refused } };
        },
      )
    );
  });
}

/** Whether `doctor --fix` creates the objects. A later series may have removed a plugin. */
export function isCopied({ kind, state, isNote }: DifferenceGroup): boolean {
  return canCopy(kind, state) && (!isNote || kind === "component");
}

/** For a member that may become the primary. These include the notes that may affect clients. */
export function successorWarnings(replica: string, report: ObjectReport): readonly Finding[] {
  return differenceGroups(report)
    .filter(({ isNote, kind, state }) => !isNote || kind === "password" || state === "missing")
    .map((group) => findingOf(replica, group));
}

/** These act without being named in a statement, so one that only the replica has matters too. */
const actingKinds: readonly Kind[] = ["trigger", "event", "check_constraint", "unusable_account"];

/**
 * The differences with which applications would get other results or errors if this replica were the
 * primary. What an operator adds to the replicas first, such as an index or an account, is not one.
 */
export function obstacleGroups(
  { results, sameSeries }: Pick<ObjectReport, "results" | "sameSeries">,
): readonly DifferenceGroup[] {
  const essential = results.filter(({ kind }) => kind !== "optimizer_cost").map((result) => ({
    ...result,
    differences: result.differences.filter(({ onlyIndexes }) => !onlyIndexes),
  }));
  return differenceGroups({ results: essential, sameSeries }).filter(({ kind, state, isNote }) => {
    if (isNote) return false;
    if (state === "extra") return actingKinds.includes(kind);
    // An upgrade rewrites definitions. A "missing" unusable account fails only on the primary.
    return state === "changed" ? sameSeries : kind !== "unusable_account";
  });
}

/** For status. */
export function objectWarnings(replica: string, report: ObjectReport): readonly Finding[] {
  return differenceGroups(report).filter(({ isNote }) => !isNote).slice(0, warningsMax)
    .map((group) => findingOf(replica, group));
}

/**
 * Describes the replicated objects that a member has and the primary lacks. A former primary that
 * has diverged cannot compare, so what its successor lacked as a replica counts too.
 */
export function extraObjects(
  member: string,
  own: ObjectReport | null,
  ofPrimary: ObjectReport | null,
): readonly string[] {
  const isCompared = (kind: string) =>
    own?.results.some((result) => result.kind === kind && result.failure === null);
  const current = (own === null ? [] : differenceGroups(own))
    .map((group) => ({ ...group, objects: describeObjects(group) }));
  const extra = [...current, ...own?.earlier ?? []].filter(({ state }) => state === "extra");
  const lacked = (ofPrimary?.earlier ?? []).filter(({ primary, kind, state }) =>
    primary === member && state === "missing" && !isCompared(kind)
  );
  const replicated = [...extra, ...lacked].filter(({ kind }) => isReplicated(kind));
  return [...new Set(replicated.map(({ objects }) => objects))];
}

/** For commands, with the notes and what could not be compared. */
export function objectFindings(replica: string, report: ObjectReport): readonly Finding[] {
  if (report.primary === null) return [];
  const reason = whyIncomplete(report);
  const findings = differenceGroups(report).map((group) => findingOf(replica, group));
  if (reason !== null) findings.push(notCompared(reason));
  if (findings.length > 0) return findings;
  return [{ name, ...passed("accounts, definitions and components equal the primary's") }];
}

function whyIncomplete({ running, results }: ObjectReport): string | null {
  if (running) return "the comparison is still running, and xenon status will show its result";
  if (results.some(({ partial, differences }) => partial && differences.length === 0)) {
    return "too many objects differ";
  }
  return results.find(({ failure }) => failure !== null)?.failure ?? null;
}

export function notCompared(reason: string): Finding {
  const message = `not all objects were compared with the primary's: ${reason}`;
  return { name: "objects_not_compared", message };
}

/** For example "the views shop.a, shop.b and 3 more". */
export function describeObjects(
  { kind, keys }: Pick<DifferenceGroup, "kind" | "keys">,
  limit = namedMax,
): string {
  const singular = kind === "unusable_account" ? "account" : kind.replaceAll("_", " ");
  const noun = keys.length === 1 ? singular : `${singular.replace(/y$/, "ie")}s`;
  const of = kind === "password" || kind === "default_role" ? " of" : "";
  const labels = keys.slice(0, limit)
    .map((key) => truncate(labelOf(kind, key), 300).replace(/\p{C}/gu, "?"));
  const more = keys.length > limit ? ` and ${keys.length - limit} more` : "";
  return `the ${noun}${of} ${labels.join(", ")}${more}`;
}

function labelOf(kind: Kind, key: Difference["key"]): string {
  if (kind === "privilege") return grantStatement(key).replace(/^GRANT /, "");
  if (key[0] === classicHashing) return `${classicHashing} (for MD5() and SHA1())`;
  const [user = "", host = "", plugin] = key;
  if (kind === "unusable_account") return `${quoteAccount(user, host)} (${plugin})`;
  const isAccount = ["account", "password", "default_role"].includes(kind);
  return isAccount ? quoteAccount(user, host) : key.join(".");
}

function describeDifference(group: DifferenceGroup): string {
  const { kind, state, partial, isNote } = group;
  const objects = describeObjects(group) + (partial ? ", among others" : "");
  if (kind === "unusable_account") {
    return state === "missing"
      ? `the primary has not loaded the authentication plugin of ${objects}, so logins fail`
      : `this replica has not loaded the authentication plugin of ${objects}, so logins would ` +
        "fail with it as the primary";
  }
  const password = isNote
    ? `${objects} may differ from the primary's, because the times of the last change do`
    : `this replica lacks an unlogged change of ${objects}, so logins may fail after a failover`;
  const messages = {
    missing: `this replica lacks ${objects}, which the primary has` +
      (group.refused ? " and an automatic copy has failed to create" : ""),
    extra: `the primary lacks ${objects}, of which this replica may have the only copy`,
    changed: kind === "password" ? password : `this replica and the primary differ in ${objects}`,
  };
  return messages[state];
}

export function findingOf(replica: string, group: DifferenceGroup): Finding {
  const severity = group.isNote ? "note" : "warning";
  const finding = {
    name,
    about: group.kind,
    message: describeDifference(group),
    severity,
  } as const;
  if (!isCopied(group) || group.refused) return { ...finding, fix: manualRemedy(replica, group) };
  return { ...finding, ...remedyOf(name) };
}

/** The statements succeed on servers with and without the object, so they stop no applier. */
export function manualRemedy(
  replica: string,
  { kind, state }: Pick<DifferenceGroup, "kind" | "state">,
): string {
  if (kind === "unusable_account") {
    return `load the plugin on ${state === "missing" ? "the primary" : replica}, or give the ` +
      "account another one with ALTER USER on the primary; mysql_native_password needs " +
      "mysql_native_password=ON in my.cnf and a restart in MySQL 8.4, and is absent from 9.0 on";
  }
  if (!isReplicated(kind)) {
    const action = state === "extra"
      ? "create it on the primary if it is needed, or else remove"
      : "change";
    return `MySQL does not replicate this, so ${action} it on each server while that is the ` +
      'primary ("xenon cluster switchover --to NODE")';
  }
  const holder = { missing: "the primary", extra: replica, changed: "the correct server" }[state];
  switch (kind) {
    case "table":
    case "check_constraint":
      return "stop writes to each table, save it from every server that has it with " +
        '"mysqldump --single-transaction --set-gtid-purged=OFF SCHEMA TABLE", and on the ' +
        `primary load ${state === "missing" ? "its own file" : `the file from ${holder}`}, ` +
        "once all members have the schema";
    case "time_zone":
      return 'on the primary, run "mysql_tzinfo_to_sql /usr/share/zoneinfo | mysql mysql", ' +
        "which replaces the zones on all members";
    case "leap_second":
      return 'on the primary, run "mysql_tzinfo_to_sql --leap FILE | mysql mysql"';
    case "optimizer_cost":
      return "on the primary, set cost_value to another value and then to the correct one";
    case "password":
      return "to be sure, set each password again on the primary with ALTER USER";
    case "account":
      return "once all members have its plugin and roles, " +
        `read SHOW CREATE USER on ${holder} (from MySQL 8.0.17, after ` +
        '"SET print_identified_with_as_hex = ON"), and run it on the primary as ' +
        (state === "changed" ? `ALTER USER; ${unshownOptions}` : "CREATE USER IF NOT EXISTS");
    case "privilege":
      return "once all members have the accounts and objects, save the account's SHOW GRANTS " +
        "on the primary and run GRANT for each there, followed by REVOKE if it is not wanted; " +
        "then repeat the saved REVOKE lines, because GRANT removes partial revokes";
    case "trigger":
      return "stop writes to each table, save all of its triggers in their order from " +
        `${holder} with "mysqldump ${triggerDump} SCHEMA TABLE", and load that file on the primary`;
    case "default_role":
      return "once all members have the accounts and roles, run SET DEFAULT ROLE on the primary";
    case "schema":
      return `read SHOW CREATE DATABASE on ${holder}, and run it on the primary as ` +
        (state === "changed" ? "ALTER DATABASE" : "CREATE DATABASE IF NOT EXISTS");
    default: {
      const type = kind.replace("loadable_", "").replaceAll("_", " ").toUpperCase();
      return `save each definition from ${holder}; then, on the primary, run DROP ${type} ` +
        "IF EXISTS, create it again, and repeat any grants on it";
    }
  }
}
