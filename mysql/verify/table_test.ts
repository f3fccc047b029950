import assert from "node:assert/strict";
import type { Row } from "../sql/rows.ts";
import { decodeTable, isPerServer, sameDefinition, shapeOf, type TableRows } from "./table.ts";

const column = (name: string, changes: Row = {}) => ({
  Field: name,
  Type: "int",
  Null: "NO",
  ...changes,
});

function part(index: string, name: string, changes: Row = {}): Row {
  return {
    Key_name: index,
    Column_name: name,
    Non_unique: "0",
    Index_type: "BTREE",
    Collation: "A",
    ...changes,
  };
}

function create(body: string, options = "ENGINE=InnoDB", name = "t"): string {
  return `CREATE TABLE \`${name}\` (\n${body}\n) ${options}`;
}

function table(changes: Partial<TableRows>) {
  const usual = { created: create("a int"), columns: [column("a")], indexes: [], series: "8.4" };
  return decodeTable({ schema: "shop", name: "t" }, { ...usual, ...changes });
}

function same(one: Partial<TableRows>, other: Partial<TableRows>): boolean {
  return sameDefinition(table(one).definition, table(other).definition);
}

Deno.test("all servers choose the same index: the primary key, a unique one, then by name", () => {
  const ranked = [
    part("PRIMARY", "a"),
    part("B", "a"),
    part("C", "a"),
    part("A", "a", { Non_unique: "1" }),
  ];
  for (const [at, best] of ranked.entries()) {
    const indexes = ranked.slice(at);
    assert.equal(table({ indexes }).index, best.Key_name);
    assert.equal(table({ indexes: indexes.toReversed() }).index, best.Key_name);
  }
});

Deno.test("an index that cannot be read in order is not chosen", () => {
  for (
    const change of [{ Index_type: "HASH" }, { Visible: "NO" }, { Comment: "disabled" }, {
      Column_name: null,
    }]
  ) {
    assert.equal(table({ indexes: [part("A", "a", change), part("B", "a")] }).index, "B");
  }
});

Deno.test("the key ends before the first column that is unsuitable for ranges", () => {
  const keyWith = (ofColumn: Row, ofPart: Row = {}) =>
    table({
      columns: [column("a"), column("b", ofColumn), column("c")],
      indexes: [part("k", "a"), part("k", "b", ofPart), part("k", "c")],
    }).key.map(({ name }) => name).join();
  for (const type of ["bigint unsigned", "decimal(9,2)", "varbinary(16)", "timestamp(6)"]) {
    assert.equal(keyWith({ Type: type }), "a,b,c", type);
  }
  for (const type of ["enum('int')", "float", "bit(8)", "point"]) {
    assert.equal(keyWith({ Type: type }), "a", type);
  }
  assert.equal(keyWith({ Null: "YES" }), "a");
  assert.equal(keyWith({ Extra: "VIRTUAL GENERATED" }), "a");
  assert.equal(keyWith({}, { Sub_part: "10" }), "a");
  assert.equal(keyWith({}, { Collation: "D" }), "a");
});

Deno.test("the history of a server does not change a definition", () => {
  assert.ok(same({
    created: create(
      "a int(11),\nb text CHARACTER SET utf8,\nKEY x (a),\nKEY y (a)",
      "ENGINE=InnoDB AUTO_INCREMENT=7 DATA DIRECTORY='/ssd/'",
    ),
    columns: [
      column("a", { Type: "int(11)" }),
      column("b", { Type: "text", Collation: "utf8_bin" }),
    ],
    indexes: [part("x", "a"), part("y", "a")],
  }, {
    created: create("a int,\nb text,\nKEY y (a),\nKEY x (a)"),
    columns: [column("a"), column("b", { Type: "text", Collation: "utf8mb3_bin" })],
    indexes: [part("y", "a"), part("x", "a")],
  }));
});

Deno.test("columns, indexes and engines are compared across series, and the rest within one", () => {
  const changes = [
    { columns: [column("a", { Type: "int unsigned" })] },
    { columns: [column("a", { Null: "YES" })] },
    { columns: [column("a", { Collation: "latin1_bin" })] },
    { columns: [column("a"), column("b", { Extra: "VIRTUAL GENERATED" })] },
    { indexes: [part("x", "a", { Index_type: "FULLTEXT" })] },
    { created: create("a int", "ENGINE=MyISAM") },
  ];
  assert.deepEqual(changes.filter((change) => same({ series: "8.0" }, change)), []);
  const withDefault = { created: create("a int DEFAULT '1'") };
  assert.equal(same({}, withDefault), false);
  assert.equal(same({ series: "8.0" }, withDefault), true);
});

Deno.test("only InnoDB tables with the same statement share a description", () => {
  const shape = (name: string, options: string, body = "a int") =>
    shapeOf({ schema: "shop", name }, create(body, options, name));
  assert.equal(shape("t", "ENGINE=InnoDB"), shape("u", "ENGINE=InnoDB AUTO_INCREMENT=7"));
  assert.notEqual(shape("t", "ENGINE=InnoDB"), shape("u", "ENGINE=InnoDB", "b int"));
  assert.notEqual(shape("t", "ENGINE=MyISAM"), shape("u", "ENGINE=MyISAM"));
});

Deno.test("only a table with all columns of pt-table-checksum is exempt", () => {
  for (const last of ["master_crc", "source_crc"]) {
    const columns = ["db", "tbl", "chunk", "this_crc", "this_cnt", last].map((name) =>
      column(name)
    );
    assert.ok(isPerServer(table({ columns })));
    for (const at of columns.keys()) {
      assert.ok(!isPerServer(table({ columns: columns.toSpliced(at, 1) })));
    }
  }
});
