import assert from "node:assert/strict";
import { describeRange, nextRowCount } from "./checksum_sql.ts";

const column = (name: string, type: string, collation = "") => ({
  name,
  type,
  collation,
  nullable: false,
});

function literal(value: string, type: string, collation = ""): string {
  return describeRange([column("k", type, collation)], { after: [value], through: null }).replace(
    "`k` > ",
    "",
  );
}

Deno.test("a range of a composite key excludes its start and includes its end", () => {
  assert.equal(
    describeRange([column("a", "int"), column("b", "int")], {
      after: ["1", "2"],
      through: ["3", "4"],
    }),
    "(`a` > 1 OR `a` = 1 AND `b` > 2) AND (`a` < 3 OR `a` = 3 AND `b` <= 4)",
  );
});

Deno.test("key values keep their precision and their bytes", () => {
  assert.equal(literal("18446744073709551615", "bigint unsigned"), "18446744073709551615");
  assert.equal(literal("-0.10", "decimal(9,2)"), "-0.10");
  assert.equal(literal("2026-01-31", "date"), "'2026-01-31'");
  assert.equal(literal("00FF", "binary(2)"), "X'00FF'");
  assert.equal(literal("C3A9", "char(2)", "utf8mb4_bin"), "'é'");
  assert.equal(literal("C3A9", "char(2)", "latin1_bin"), "_latin1 X'C3A9'");
  assert.equal(literal("1B", "char(2)", "utf8mb4_bin"), "_utf8mb4 X'1B'");
});

Deno.test("a key value that does not fit its type never becomes SQL", () => {
  assert.throws(() => literal("1 OR TRUE", "int"), RangeError);
  assert.throws(() => literal("", "int"), RangeError);
  assert.throws(() => literal("00'", "varbinary(9)"), RangeError);
});

Deno.test("the rows per query follow its duration, within limits", () => {
  assert.equal(nextRowCount(1_000, 2_000, 500), 250);
  assert.equal(nextRowCount(1_000, 0, 500), 8_000);
  assert.equal(nextRowCount(900_000, 1, 500), 1_000_000);
  assert.equal(nextRowCount(1, 60_000, 500), 1);
});
