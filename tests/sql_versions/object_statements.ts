/** The SQL that reads and creates each kind of object that a given release can have. */
import { has } from "../../mysql/capabilities.ts";
import { canCopy, defineAccount, defineObjects } from "../../mysql/objects/definitions.ts";
import { kinds, sourcesOf } from "../../mysql/objects/kinds.ts";
import { isComparable } from "../../mysql/objects/source.ts";
import type { Row } from "../../mysql/sql/rows.ts";
import type { Version } from "../../mysql/version.ts";

const key = ["name", "host", "global", "SELECT"];
const role = { authentication_string: "", account_locked: "Y", password_expired: "Y" };

export async function objectStatements(version: Version): Promise<readonly string[]> {
  const statements: string[] = [];
  /** Any other column has the value 1. */
  const answering = (columns: Row) => (sql: string) => {
    statements.push(sql);
    const row: Row = {
      definition: "CREATE USER name REQUIRE SSL",
      version: version.text,
      ...columns,
    };
    return Promise.resolve([new Proxy(row, { get: (_, name) => row[String(name)] ?? "1" })]);
  };
  const scope = { versions: [version, version], ignoredAccounts: [] } as const;
  for (const kind of kinds.filter((kind) => kind !== "account" && canCopy(kind, "missing"))) {
    if (!sourcesOf(kind).some((source) => isComparable(source, scope))) continue;
    statements.push(...await defineObjects(answering({}), kind, [key]));
  }
  for (const account of has(version, "the data dictionary") ? [{}, role] : []) {
    statements.push(...await defineAccount(answering(account), key, () => Promise.resolve()));
  }
  return statements;
}
