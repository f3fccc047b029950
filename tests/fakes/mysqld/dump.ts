/** The one table that a fake server can have: shop.item, from a dump that was loaded unlogged. */
import { ServerError } from "./errors.ts";
import type { Rule } from "./queries.ts";
import type { Session } from "./server.ts";

function hasHint({ server }: Session, since: string): boolean {
  return server.dumpLoadedAt >= Number(since);
}

export const dumpQueries: readonly Rule[] = [
  [/'statement\/sql\/set_option'$/, ({ server }) => [{ count: String(server.dumpLoadedAt) }]],
  [
    / AS from_dump FROM .*?FROM_UNIXTIME\(([\d.]+)\)/,
    (session, since) => [{ count: Number(hasHint(session, since)), first_seen: 0, from_dump: 1 }],
  ],
  [
    /^SELECT SCHEMA_NAME AS db, .*?FROM_UNIXTIME\((\d+)\)/,
    (session, since) =>
      hasHint(session, since) ? [{ db: "shop", statement: "INSERT INTO `item`" }] : [],
  ],
  [/^(START TRANSACTION WITH CONSISTENT SNAPSHOT.*|ROLLBACK)$/, () => {}],
  [/^SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name FROM .* LIMIT \d+, 1$/, () => []],
  [
    / AS bytes, .* FROM information_schema.TABLES .*\) > \('', ''\)/,
    async ({ server: { storage } }) => {
      await storage.tablesListed;
      return storage.hasDump ? [{ db: "shop", name: "item", bytes: 1, count: 1 }] : [];
    },
  ],
  [/^SHOW CREATE TABLE `shop`.`item`$/, ({ server }) => {
    if (!server.storage.hasDump) throw new ServerError(1146, "Table 'shop.item' doesn't exist");
    return [{ "Create Table": "CREATE TABLE `item` (\n) ENGINE=InnoDB" }];
  }],
  [/^SHOW (FULL COLUMNS|INDEX) FROM `shop`.`item`$/, () => []],
  [/ 1 FROM `shop`.`item` LIMIT (\d+), 1$/, (_, offset) => offset === "0" ? [{ 1: 1 }] : []],
  [/^SELECT 0 AS part, .* FROM `shop`.`item`/, () => [{ count: 1, sum: "1" }]],
];
