/**
 * The sources of schemas and their objects. They select no statistics, for which MySQL would open
 * each table.
 */
import { systemSchemasSql } from "../facts/tables.ts";
import { introducers } from "./bodies.ts";
import { names, type Source } from "./source.ts";

const needs = "the data dictionary";
const part = { isPart: true } as const;
/** MySQL 5.7 either lacks these views, or opens every table for them. */
const dictionaryPart = { ...part, needs, sameRelease: true } as const;

/** The key begins with the schema. */
function inSchemas(view: string, keyNames: string, rest: Partial<Source>): Source {
  const key = names(keyNames);
  const where = `${key[0]} NOT IN (${systemSchemasSql}) AND ${rest.where ?? "TRUE"}`;
  return { table: `information_schema.${view}`, key, ...rest, where };
}

function expression(column: string): string {
  return introducers.reduce((sql, introducer) => `REPLACE(${sql}, '${introducer}', '')`, column);
}

/** Without the display width, which depends on the release that created the object. */
function dataType(column: string): string {
  return `CASE WHEN DATA_TYPE LIKE '%int' OR DATA_TYPE = 'year' ` +
    `THEN CRC32(DATA_TYPE) + (${column} LIKE '%unsigned%') ` +
    `WHEN DATA_TYPE LIKE 'geom%collection' THEN 0 ELSE CRC32(${column}) END`;
}

/** A replica keeps its own NO_DIR_IN_CREATE. */
const sqlMode = "REPLACE(REPLACE(SQL_MODE, 'NO_DIR_IN_CREATE', ''), ',', '')";
const defaultValue = expression("COLUMN_DEFAULT");
const byTable = "TABLE_SCHEMA TABLE_NAME";

export const schemas = [
  inSchemas("SCHEMATA", "SCHEMA_NAME", {
    // MySQL 5.7 lists any directory, such as lost+found.
    where: "SCHEMA_NAME NOT LIKE '#mysql50#%'",
    details: ["DEFAULT_COLLATION_NAME"],
  }),
  inSchemas("SCHEMATA_EXTENSIONS", "SCHEMA_NAME", {
    ...part,
    values: ["OPTIONS"],
    needs: "read-only schemas",
  }),
];

export const tables = [
  inSchemas("TABLES", byTable, { where: "TABLE_TYPE = 'BASE TABLE'", values: ["ENGINE"] }),
  inSchemas("COLUMNS", byTable, {
    ...part,
    values: [...names("COLUMN_NAME ORDINAL_POSITION IS_NULLABLE"), dataType("COLUMN_TYPE")],
    details: [
      "COLLATION_NAME",
      "TRIM(REPLACE(EXTRA, 'DEFAULT_GENERATED', ''))",
      // The text of a TIMESTAMP is in the time zone of the session that created the table.
      `IF(DATA_TYPE = 'timestamp' AND COLUMN_DEFAULT RLIKE '^[12]', '', ${defaultValue})`,
      expression("GENERATION_EXPRESSION"),
      { sql: "SRS_ID", needs },
    ],
  }),
  inSchemas("STATISTICS", byTable, {
    ...part,
    withoutIndexes: "NON_UNIQUE = 0",
    values: names("INDEX_NAME SEQ_IN_INDEX COLUMN_NAME NON_UNIQUE"),
    details: [
      "SUB_PART",
      { sql: "COLLATION", needs },
      { sql: "INDEX_TYPE", needs },
      { sql: "IS_VISIBLE", needs },
      { sql: expression("EXPRESSION"), needs: "expressions in the data dictionary" },
    ],
  }),
  inSchemas("KEY_COLUMN_USAGE", byTable, {
    ...dictionaryPart,
    where: "REFERENCED_TABLE_NAME IS NOT NULL",
    values: names(`CONSTRAINT_NAME COLUMN_NAME REFERENCED_TABLE_SCHEMA REFERENCED_TABLE_NAME
      LOWER(REFERENCED_COLUMN_NAME)`),
  }),
  inSchemas("REFERENTIAL_CONSTRAINTS", "CONSTRAINT_SCHEMA TABLE_NAME", {
    ...dictionaryPart,
    // The two mean the same, and an upgrade and a dump spell the default differently.
    values: ["UPDATE_RULE", "DELETE_RULE"].map((rule) =>
      `REPLACE(${rule}, 'NO ACTION', 'RESTRICT')`
    ),
  }),
  inSchemas("PARTITIONS", byTable, {
    ...dictionaryPart,
    where: "PARTITION_NAME IS NOT NULL",
    values: names("PARTITION_NAME SUBPARTITION_NAME PARTITION_METHOD PARTITION_DESCRIPTION"),
  }),
];

export const checkConstraints = [
  inSchemas("CHECK_CONSTRAINTS", "CONSTRAINT_SCHEMA CONSTRAINT_NAME", {
    details: [expression("CHECK_CLAUSE")],
    needs: "expressions in the data dictionary",
  }),
];

export const views = [inSchemas("VIEWS", byTable, {
  values: names("DEFINER SECURITY_TYPE CHECK_OPTION"),
  body: { column: "VIEW_DEFINITION", type: "VIEW" },
})];

/** Operators also keep routines in the schema mysql, which has none of its own. */
export function routines(type: "PROCEDURE" | "FUNCTION"): readonly Source[] {
  return [{
    table: "information_schema.ROUTINES",
    key: ["ROUTINE_SCHEMA", "ROUTINE_NAME"],
    where: `ROUTINE_SCHEMA <> 'sys' AND ROUTINE_TYPE = '${type}'`,
    values: names("DEFINER SECURITY_TYPE IS_DETERMINISTIC"),
    details: [sqlMode],
    body: { column: "ROUTINE_DEFINITION", type },
  }, {
    ...dictionaryPart,
    table: "information_schema.PARAMETERS",
    key: ["SPECIFIC_SCHEMA", "SPECIFIC_NAME"],
    where: `SPECIFIC_SCHEMA <> 'sys' AND ROUTINE_TYPE = '${type}'`,
    values: [
      ...names("ORDINAL_POSITION PARAMETER_MODE PARAMETER_NAME"),
      dataType("DTD_IDENTIFIER"),
    ],
  }];
}

export const libraries = [inSchemas("LIBRARIES", "LIBRARY_SCHEMA LIBRARY_NAME", {
  details: ["LIBRARY_DEFINITION"],
  needs: "the table LIBRARIES",
})];

export const triggers = [inSchemas("TRIGGERS", "TRIGGER_SCHEMA TRIGGER_NAME", {
  values: names("DEFINER EVENT_OBJECT_TABLE EVENT_MANIPULATION ACTION_TIMING"),
  details: ["ACTION_ORDER", sqlMode],
  // A dump leaves a space at the end of the body.
  body: { column: "TRIM(ACTION_STATEMENT)", type: "TRIGGER" },
})];

/** The status and the originator depend on the server's role. */
export const events = [inSchemas("EVENTS", "EVENT_SCHEMA EVENT_NAME", {
  values: names("DEFINER EVENT_TYPE INTERVAL_FIELD ON_COMPLETION"),
  details: ["INTERVAL_VALUE", sqlMode],
  body: { column: "TRIM(EVENT_DEFINITION)", type: "EVENT" },
})];
