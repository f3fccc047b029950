/** Generates table definitions and rows from a seed. Pure. */
import type { Random } from "../../sim/random.ts";

export interface RandomTable {
  readonly name: string;
  readonly statements: readonly string[];
  /** The columns that accept values, except `id`. */
  readonly columns: readonly { readonly name: string; readonly values: readonly string[] }[];
  /** Expressions that together show every value of a row. */
  readonly shown: readonly string[];
  /** Each index on an expression. */
  readonly indexed: readonly { readonly index: string; readonly expression: string }[];
}

interface Kind {
  readonly type: string;
  readonly values: readonly string[];
  /** Of the column `$`, with the type of the result. */
  readonly expressions?: readonly (readonly [string, string])[];
  readonly checks?: readonly string[];
  /** Whether a value can be its default. */
  readonly literal?: false;
  readonly paths?: readonly string[];
}

const texts = [
  "'😀'",
  "'😁b'",
  "'é'",
  "'?'",
  "'it''s'",
  "'a\\\\b'",
  "'a\\nb'",
  "'(`'",
  "'日本'",
  "'x'",
];
const latin = ["'é'", "'?'", "'it''s'", "'ü\\\\'", "'€'", "'x'"];
const times = ["00:30:00", "06:59:59.5", "12:00:00", "23:30:00.25"];
const moments = ["2020-01-01", "2020-09-14", "2021-12-31"].flatMap((day) =>
  times.map((time) => `'${day} ${time}'`)
);

export function some<T>(random: Random, list: readonly T[], least = 1): readonly T[] {
  const keyed = list.map((item) => ({ item, key: random.unit() })).sort((a, b) => a.key - b.key);
  return keyed.slice(0, least + random.below(list.length - least + 1)).map(({ item }) => item);
}

function textKind(random: Random): Kind {
  const [charset, values] = random.pick(
    [
      ["utf8mb4 COLLATE utf8mb4_bin", texts],
      ["utf8mb4", texts],
      ["utf16 COLLATE utf16_bin", texts],
      ["gb18030 COLLATE gb18030_bin", texts],
      ["latin1", latin],
    ] as const,
  );
  const members = some(random, values, 2);
  const value = () => random.pick(values);
  const base = random.pick(["VARCHAR(9)", "CHAR(4)", `ENUM(${members})`, `SET(${members})`]);
  return {
    type: `${base} CHARACTER SET ${charset}`,
    values: base.includes("'") ? members : [...values, "''"],
    expressions: [
      [`CONCAT($, ${value()})`, "VARCHAR(40) CHARSET utf8mb4"],
      [`$ = ${value()}`, "INT"],
      [`CASE WHEN $ IN (${value()}, ${value()}) THEN 1 ELSE 0 END`, "INT"],
      ["CONCAT(HEX($), HEX(_latin1 X'E9'), HEX(_binary'\\0'), HEX(X'FF'))", "VARCHAR(150)"],
    ],
    checks: [`$ <> CONCAT(${value()}, 'never')`, "HEX($) NOT LIKE '%😎%'"],
  };
}

/** The table `seed` holds the values whose types no literal has. */
export const seedStatements = [
  "CREATE TABLE seed (stamp TIMESTAMP(3), bits BIT(9), data BLOB, fixed BINARY(2), price DECIMAL(10,2), f FLOAT)",
  "INSERT INTO seed VALUES ('2020-01-01 00:30:00.5', 257, REPEAT(X'FF00', 40), 'a', 1.5, 1.1)",
];
const scalars = [
  ...["stamp", "bits", "data", "fixed", "price", "f"].map((name) => `(SELECT ${name} FROM seed)`),
  ...[
    "1.5",
    "1.50",
    "1.5e0",
    "-0e0",
    "1e300",
    "0.1e0 + 0.2e0",
    "RAND(7)",
    "1 / 3",
    "5",
    "-5",
    "~0",
  ],
  ...[
    "CAST(5 AS DECIMAL)",
    "CAST(5 AS UNSIGNED)",
    "5000000000",
    "123456789012345678901234567890.5",
  ],
  ...["DATE '2020-01-02'", "TIME '-01:02:03.5'", "TIMESTAMP '2020-01-02 03:04:05'", "X'00FF'"],
  ...["'2020-01-02'", "'1.50'", "'\": [😀\\\\'", "NULL", "CAST('true' AS JSON)"],
];
const keys = ["a", "", "é😀", 'b": ', "a.b[0]", "*"];

function document(random: Random, path: string, paths: Set<string>): string {
  paths.add(path);
  if (random.chance(scalarChance(path))) return random.pick(scalars);
  if (random.chance(0.5)) {
    const length = random.below(4);
    const elements = Array.from({ length }, (_, at) => document(random, `${path}[${at}]`, paths));
    return `JSON_ARRAY(${elements})`;
  }
  const members = some(random, keys, 0).slice(0, 3).map((key) =>
    `'${key}', ${document(random, `${path}.${JSON.stringify(key)}`, paths)}`
  );
  return `JSON_OBJECT(${members})`;
}

function scalarChance(path: string): number {
  if (path === "$") return 0.15;
  return path.length > 14 ? 1 : 0.6;
}

function jsonKind(random: Random): Kind {
  const paths = new Set<string>();
  const values = Array.from({ length: 4 }, () => document(random, "$", paths));
  return {
    type: "JSON",
    values: values.map((value) => `JSON_EXTRACT(JSON_ARRAY(${value}), '$[0]')`),
    expressions: [["IFNULL(JSON_TYPE(JSON_EXTRACT($, '$.a')), '')", "VARCHAR(30)"], [
      "JSON_DEPTH($)",
      "INT",
    ]],
    literal: false,
    paths: [...paths],
  };
}

const timestamp: Kind = {
  type: "TIMESTAMP(2)",
  values: moments,
  expressions: [
    ["DATE($)", "DATE"],
    ["HOUR($)", "INT"],
    ["$ > '2020-09-14 05:00:00'", "INT"],
    ["CAST($ AS DATETIME)", "DATETIME"],
    ["WEEK($)", "INT"],
  ],
  checks: ["HOUR($) IN (0, 6, 12, 23)", "$ >= '2020-01-01 00:30:00'"],
};

const fixedKinds: readonly Kind[] = [
  timestamp,
  timestamp,
  {
    type: "INT UNSIGNED",
    values: ["0", "7", "1600034400", "1577806200"],
    expressions: [["DATE(FROM_UNIXTIME($))", "DATE"], ["$ / 7", "DECIMAL(30,12)"], [
      "$ = '7'",
      "INT",
    ]],
    checks: ["$ IS NULL OR NOT $ BETWEEN 1 AND 6"],
  },
  {
    type: "DATETIME(6)",
    values: [...moments, "'1000-01-01'"],
    expressions: [["MONTHNAME($)", "VARCHAR(30) CHARSET utf8mb4"], [
      "$ + INTERVAL 1 DAY",
      "DATETIME(6)",
    ]],
  },
  {
    type: "FLOAT",
    values: ["1.2345678", "16777216", "-1e-30", "0"],
    expressions: [["$ * 2", "DOUBLE"]],
  },
  { type: "FLOAT(7,2)", values: ["12345.67", "0.1"] },
  { type: "DOUBLE", values: ["0.1234567890123456789", "5e-324", "1.7976931348623157e308"] },
  { type: "DECIMAL(65,30)", values: ["0.000000000000000000000000000001", "-1.5"] },
  { type: "BIT(64)", values: ["b'0'", "b'101'", "18446744073709551615"] },
  { type: "VARBINARY(4)", values: ["X'FF00'", "X'F09F9880'", "'é'", "'?'", "X'5C27'", "''"] },
  { type: "BINARY(3)", values: ["X'80'", "'é'", "X'003F'"] },
  { type: "ENUM(X'FF', X'00', '?', '2') CHARACTER SET binary", values: ["X'FF'", "X'00'", "'2'"] },
  { type: "TIME(6)", values: ["'-838:59:58.5'", "'00:00:00'"] },
  { type: "YEAR", values: ["0", "2155"] },
  { type: "SMALLINT(4) ZEROFILL", values: ["7", "65535"] },
  {
    type: "GEOMETRY",
    values: ["POINT(1, 2)", "ST_GeomFromText('POINT(1 2)', 4326)"],
    literal: false,
  },
];

/** `parent` is an earlier table. */
export function randomTable(random: Random, name: string, parent?: string): RandomTable {
  const columns = Array.from({ length: 2 + random.below(5) }, (_, at) => ({
    name: random.pick([`c${at}`, `\`é (${at}, '\`\`\``, `\`${at} DEFAULT (?\``]),
    ...random.pick([textKind, textKind, jsonKind, ...Array(4).fill(() => random.pick(fixedKinds))])(
      random,
    ) as Kind,
  }));
  const items = ["id INT NOT NULL AUTO_INCREMENT"];
  const later = ["PRIMARY KEY (id)"];
  const shown = ["id"];
  const indexed: RandomTable["indexed"][number][] = [];
  for (const [at, column] of columns.entries()) {
    const { name, type, values, expressions = [], checks = [], paths = [] } = column;
    const of = (expression: string) => expression.replace(/\$(?![.[])/g, () => name);
    const value = random.pick(values);
    const fallback = column.literal ?? true
      ? random.pick(["", `DEFAULT ${value}`, `DEFAULT ${value}`, `DEFAULT (${value})`])
      : "";
    const attribute = random.pick(["", "", "INVISIBLE", "COMMENT 'é'', DEFAULT (?'"]);
    items.push(`${name} ${type} NULL ${fallback} ${attribute}`);
    shown.push(type.startsWith("FLOAT") ? `${name} + 0e0` : `HEX(CONCAT(${name}))`);
    shown.push(
      ...paths.map((path) =>
        `JSON_TYPE(JSON_EXTRACT(${name}, '${path.replaceAll("\\", "\\\\")}'))`
      ),
    );
    for (const [number, [sql, result]] of expressions.entries()) {
      const index = `x${at}_${number}`;
      const use = random.below(6);
      if (use < 2) items.push(`${index} ${result} AS (${of(sql)}) ${use ? "STORED" : "VIRTUAL"}`);
      if (use > 2 || use === 2 && result.startsWith("VARCHAR")) continue;
      const expression = use < 2 ? index : `(${of(sql)})`;
      later.push(`KEY ${index} (${expression}${random.pick(["", " DESC", ", id"])})`);
      indexed.push({ index, expression });
      shown.push(`HEX(CONCAT(${expression}))`);
    }
    later.push(
      ...checks.filter(() => random.chance(0.4)).map((check) =>
        `CHECK (${of(check)})${random.pick(["", "", " NOT ENFORCED"])}`
      ),
    );
  }
  const isChild = parent !== undefined && random.chance(0.3);
  if (isChild) {
    const action = random.pick([
      "",
      "ON DELETE CASCADE",
      "ON DELETE RESTRICT",
      "ON UPDATE SET NULL",
    ]);
    later.push("parent INT", `FOREIGN KEY (parent) REFERENCES ${parent} (id) ${action}`);
  }
  const options = random.pick([
    "",
    "ROW_FORMAT=COMPACT",
    "CHARSET latin1",
    "COMMENT 'é)' AUTO_INCREMENT=99",
  ]);
  const inserts = Array.from({ length: random.below(12) }, () => {
    const given = some(random, columns, 0);
    const values = given.map(({ values }) => random.chance(0.1) ? "NULL" : random.pick(values));
    return `INSERT INTO ${name} (${given.map(({ name }) => name)}) VALUES (${values})`;
  });
  const create = `CREATE TABLE ${name} (${[...items, ...later].join(",\n")}) ${options}`;
  return { name, statements: [create, ...inserts], columns, shown, indexed };
}
