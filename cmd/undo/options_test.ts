import assert from "node:assert/strict";
import { Command } from "@commander-js/extra-typings";
import { uuid } from "../../tests/fakes/catalog.ts";
import { describeFilters } from "./command_text.ts";
import { adviceFor, describeRange } from "./messages.ts";
import { selectionOf, undoOptions } from "./options.ts";
import { UndoRefusal } from "../../backup/undo/refusal.ts";

function selection(words: string) {
  const line = undoOptions(new Command().exitOverride().configureOutput({ writeErr() {} }))
    .parse(words.split(" "), { from: "user" });
  return selectionOf(line.processedArgs[0], line.opts(), Date.UTC(2026, 6, 31, 15));
}

const times = (from: string, to: string) => `--from 2026-07-31T${from}Z --to 2026-07-31T${to}Z`;

Deno.test("a selection is printed as it was typed", () => {
  const filters =
    "--table a.b,a.c --change update,delete --session 7,8@3e11fa47 --ignore-column at";
  assert.equal(describeFilters(selection(`${uuid}:7-9 ${filters}`)), filters);
  const shapes = "--shape 'a.`b:c`:update:x,`y,z`' --shape a.d:delete";
  assert.equal(describeFilters(selection(`${uuid}:7 ${shapes.replaceAll("'", "")}`)), shapes);
  assert.equal(
    describeRange(selection(`${times("14:02:00.000001", "14:15")} --table a.b`)),
    "2026-07-31T14:02:00.000001Z to 2026-07-31T14:15:00Z",
  );
});

Deno.test("a selection that is incomplete, or could grow, is a usage error", () => {
  const wrong = [
    "--table a.b",
    ",",
    times("14:02", "14:15"),
    `${times("14:15", "14:02")} --table a.b`,
    `${times("14:02", "15:01")} --table a.b`,
    `${times("14:02", "14:15")} --table a.b ${uuid}:7`,
    "--from 10m --to 5m --table a.b",
    `${uuid}:7 --table a`,
    `${uuid}:7 --change drop`,
    `${uuid}:7 --column ,`,
    `${uuid}:7 --session 7@3e`,
    `${uuid}:7 --shape a.b`,
    `${uuid}:7 --shape a.b:delete:x`,
  ];
  for (const words of wrong) {
    assert.throws(() => selection(words), { code: "commander.invalidArgument" }, words);
  }
});

Deno.test("a file name after --output leads to --sql", () => {
  assert.throws(() => selection(`${uuid}:7 --output undo.sql`), /--sql FILE/);
});

Deno.test("the advice does not recommend --sql if that was refused", () => {
  for (const reason of ["ddl", "statement", "cascade"] as const) {
    const advice = (sql?: string) =>
      adviceFor(
        Object.assign(new UndoRefusal(reason, ""), { hasSql: true }),
        selection(`${uuid}:7-9`),
        sql,
      );
    assert.match(advice(), /--sql/);
    assert.doesNotMatch(advice("undo.sql"), /--sql/);
  }
});

Deno.test("the advice does not recommend --sql after DDL that prevents it", () => {
  for (const hasRepository of [true, false]) {
    const refusal = new UndoRefusal("ddl", "");
    assert.doesNotMatch(
      adviceFor(refusal, selection(`${uuid}:7`), undefined, hasRepository),
      /--sql/,
    );
  }
});

Deno.test("the advice after a cascade names only steps that can work", () => {
  const advice = (hasOnlyDeletes: boolean, hasRepository: boolean) => {
    const refusal = Object.assign(new UndoRefusal("cascade", ""), { hasOnlyDeletes })
      .within({ tables: [], firstGtid: null });
    return adviceFor(refusal, selection(`${uuid}:7`), undefined, hasRepository);
  };
  assert.match(advice(false, true), /--change .*--sql .*xenon restore/);
  assert.match(advice(true, false), /^add --sql/);
  assert.doesNotMatch(advice(true, false), /--change|xenon restore/);
});
