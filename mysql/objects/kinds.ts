/** The kinds of objects that are compared between servers. `excluded.ts` has the other system tables. */
import * as account from "./account_sources.ts";
import * as schema from "./schema_sources.ts";
import { names, type Source } from "./source.ts";

const needs = "the data dictionary";

export const classicHashing = "file://component_classic_hashing";

/** A release that has MD5() and SHA1() built in counts as having their component. */
const builtInHashing: Source = {
  table: "(SELECT 1) AS built_in",
  key: [`'${classicHashing}'`],
  where: "TRUE /*!90600 AND FALSE */",
  onlyOneHas: "the component classic_hashing",
  needs,
};

/** Zones are matched by name, because their numbers depend on the order of loading. */
function zonePart(table: string, values: readonly string[]): Source {
  const join = "JOIN mysql.time_zone_name USING (Time_zone_id)";
  return { table, join, key: ["Name"], values, isPart: true };
}

/** In the order of creation: an object depends only on its own and earlier kinds. */
const sources = {
  component: [{ table: "mysql.component", key: ["component_urn"], needs }, builtInHashing],
  plugin: [{
    table: "information_schema.PLUGINS",
    key: ["PLUGIN_NAME"],
    // The agent loads the semi-sync and clone plugins when it needs them.
    where: "PLUGIN_STATUS = 'ACTIVE' AND PLUGIN_LIBRARY IS NOT NULL AND " +
      "PLUGIN_NAME NOT RLIKE '^(rpl_semi_sync_|clone$)'",
  }],
  loadable_function: [{ table: "mysql.func", key: ["name"], values: names("ret dl type") }],
  resource_group: [{
    table: "information_schema.RESOURCE_GROUPS",
    key: ["RESOURCE_GROUP_NAME"],
    where: "RESOURCE_GROUP_NAME NOT IN ('USR_default', 'SYS_default', 'SYS_internal')",
    values: ["RESOURCE_GROUP_TYPE", "RESOURCE_GROUP_ENABLED"],
    needs,
  }],
  federated_server: [{
    table: "mysql.servers",
    key: ["Server_name"],
    values: names("Host Db Username Port Socket Wrapper"),
  }],
  time_zone: [
    { table: "mysql.time_zone_name", key: ["Name"] },
    zonePart("mysql.time_zone", ["Use_leap_seconds"]),
    zonePart("mysql.time_zone_transition", ["Transition_time", "Transition_type_id"]),
    zonePart("mysql.time_zone_transition_type", ["Transition_type_id", "`Offset`", "Is_DST"]),
  ],
  leap_second: [
    { table: "mysql.time_zone_leap_second", key: ["Transition_time"], values: ["Correction"] },
  ],
  optimizer_cost: [
    { table: "mysql.server_cost", key: ["cost_name"] },
    { table: "mysql.engine_cost", key: ["engine_name", "cost_name"] },
  ].map((source) => ({ ...source, where: "cost_value IS NOT NULL", values: ["cost_value"] })),
  spatial_reference_system: [{
    table: "information_schema.ST_SPATIAL_REFERENCE_SYSTEMS",
    key: ["SRS_ID"],
    // Each release has its own list of EPSG systems.
    where: "SRS_ID > 0 AND NOT ORGANIZATION <=> 'EPSG'",
    values: ["DEFINITION"],
    needs,
  }],
  account: account.accounts,
  password: account.passwords,
  unusable_account: account.withoutPlugin,
  schema: schema.schemas,
  table: schema.tables,
  check_constraint: schema.checkConstraints,
  library: schema.libraries,
  function: schema.routines("FUNCTION"),
  procedure: schema.routines("PROCEDURE"),
  view: schema.views,
  trigger: schema.triggers,
  event: schema.events,
  privilege: account.privileges,
  default_role: account.defaultRoles,
} as const satisfies Record<string, readonly Source[]>;

export type Kind = keyof typeof sources;

export const kinds = Object.keys(sources) as readonly Kind[];

export function sourcesOf(kind: Kind): readonly Source[] {
  return sources[kind];
}

/** False if MySQL never writes the statements for this kind to the binary log. */
export function isReplicated(kind: Kind): boolean {
  const local = ["component", "plugin", "resource_group", "federated_server", "unusable_account"];
  return !local.includes(kind);
}
