/** Generated names and paths are printed in commands, and read again. */
import assert from "node:assert/strict";
import { Command } from "@commander-js/extra-typings";
import fc from "fast-check";
import { formatTablePattern } from "../backup/restore/target.ts";
import { ofShapes, type Selection, unfiltered } from "../backup/undo/selection.ts";
import { parse } from "../mysql/gtid.ts";
import { uuid } from "./fakes/catalog.ts";
import { oneLine } from "../agent/diagnosis/cluster/text.ts";
import { addPatterns } from "../cmd/restore/options.ts";
import { undoCommandFor } from "../cmd/undo/command_text.ts";
import { selectionOf, undoOptions } from "../cmd/undo/options.ts";

const unit = fc.constantFrom(..."ab1-@`.,:*'\"\\$!%; ä表\n\t\x1b\u200c\xa0");
const name = fc.string({ unit, minLength: 1, maxLength: 6 });
const table = fc.record({ schema: name, name }, { noNullPrototype: true });
const some = <T>(one: fc.Arbitrary<T>) => fc.array(one, { minLength: 1, maxLength: 3 });
const range = parse(`${uuid}:7`);

Deno.test("a printed list of schemas and tables is parsed to the same names", () => {
  const pattern = fc.record({ schema: name, name: fc.option(name) }, { noNullPrototype: true });
  fc.assert(fc.property(some(pattern), (patterns) => {
    assert.deepEqual(addPatterns(patterns.map(formatTablePattern).join()), patterns);
  }));
});

Deno.test("a name with several dots is refused with its quoted spellings", () => {
  assert.throws(
    () => addPatterns("crm,example.com.orders"),
    /'example\.`com\.orders`' or '`example\.com`\.orders'/,
  );
});

Deno.test("a printed command gives the same selection and path after a shell has read it", () => {
  const filters = fc.oneof(
    fc.record({ tables: some(table), columns: some(name), ignored: some(name) }),
    fc.tuple(table, some(name)).map(([one, columns]) =>
      ofShapes([{ ...one, verb: "UPDATE", columns }])
    ),
  );
  const path = name.map((text) => `${text}x`);
  fc.assert(fc.property(filters, path, (filters, dir) => {
    const selection: Selection = { ...unfiltered, ...filters, range };
    // An error message is joined to one line.
    const printed = oneLine(undoCommandFor(selection, { dir }));
    const args = ["-c", `xenon() { shift; printf '%s\\0' "$@"; }; ${printed}`];
    const { stdout } = new Deno.Command("sh", { args }).outputSync();
    const words = new TextDecoder().decode(stdout).split("\0").slice(0, -1);
    const line = undoOptions(new Command().exitOverride()).parse(words, { from: "user" });
    assert.deepEqual(selectionOf(line.processedArgs[0], line.opts(), 0), selection);
    assert.equal(line.opts().dir, dir);
  }));
});
