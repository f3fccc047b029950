import assert from "node:assert/strict";
import { compareTables, packTableList, type TableList } from "./table_list.ts";

const schema = (name: string) => [JSON.stringify(["schema", name])];
const table = (name: string, id: number) =>
  [["table", ...name.split("/")], ["file", name, `${id}`]].map((entry) => JSON.stringify(entry));
const shop = [...schema("shop"), ...table("shop/a", 1), ...table("shop/b", 2)];

async function compare(before: TableList | null, copy: TableList, after = before) {
  const lines: string[] = [];
  await compareTables({
    donor: "b:1",
    before: before && packTableList(before),
    copy,
    readAgain: () => Promise.resolve(packTableList(after ?? [])),
    report: (line) => void lines.push(line),
  });
  return lines.join("\n");
}

Deno.test("a missing schema, table or file is named once", async () => {
  const donor = [...schema("empty"), ...shop];
  await assert.rejects(compare(donor, []), /lacks schema empty, schema shop of b:1/);
  await assert.rejects(compare(shop, shop.slice(0, 3)), /lacks table shop\.b of/);
  await assert.rejects(compare(shop, shop.slice(0, 4)), /lacks file shop\/b\.ibd of/);
});

Deno.test("tables may be created, dropped, truncated or created again during the copy", async () => {
  const withoutB = shop.slice(0, 3);
  const newB = [...withoutB, ...table("shop/b", 3)];
  assert.match(await compare(withoutB, shop, shop), /^Verified/);
  assert.match(await compare(shop, withoutB, withoutB), /^Verified/);
  assert.match(await compare(shop, newB, newB), /^Verified/);
  assert.match(await compare(shop, withoutB, newB), /^Verified/);
  assert.match(await compare(shop, [], [...schema("shop"), ...table("shop/a", 4)]), /^Verified/);
});

Deno.test("DDL on one table does not excuse another", async () => {
  const after = [...shop.slice(0, 3), ...table("shop/b", 3)];
  await assert.rejects(compare(shop, schema("shop"), after), /lacks table shop\.a of/);
});

Deno.test("a lost list, and a donor with too many tables, cause a warning", async () => {
  assert.match(await compare(null, shop), /^warning: the tables were not compared/);
  const many = Array.from({ length: 100_000 }, (_, n) => `["table", "shop", "t${n}"]`);
  assert.match(await compare([...schema("shop"), ...many], shop), /^warning: only the schemas/);
  await assert.rejects(compare([...schema("shop"), ...many], []), /lacks schema shop of/);
});
