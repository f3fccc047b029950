/** Undoes a transaction for each of many kinds of mistakes, and compares each with a schema that never had it. */
import assert from "node:assert/strict";
import { has } from "../../../mysql/capabilities.ts";
import { labZone } from "./copy_steps.ts";
import { undoCases } from "./undo_cases.ts";
import { contentOf, gtidsOf, testUndo, undo } from "./undo_steps.ts";

const inSchema = (schema: string, sql = "DO 0") => [`USE ${schema}`, ...sql.split(";")];

await testUndo("mistakes are undone exactly", ["8.0", "8.4"], async ({ t, lab, server }) => {
  const cases = Object.entries(undoCases).filter(([, { needsLoggedCascades }]) =>
    !needsLoggedCascades || has(server.sandbox.version, "cascades in the binary log")
  );
  await server.sql(...labZone);
  for (const [name, { setup, later, expected = later }] of cases) {
    for (const schema of [name, `${name}_twin`]) {
      await server.sql(`CREATE DATABASE ${schema}`, ...inSchema(schema, setup));
    }
    await server.sql(...inSchema(`${name}_twin`, expected));
  }
  const gtid = await gtidsOf(
    server,
    ...cases.flatMap(([name, one]) => inSchema(name, `BEGIN; ${one.mistake}; COMMIT`)),
  );
  for (const [name, { later }] of cases) await server.sql(...inSchema(name, later));

  const executed = await server.executed();
  const first = await undo(lab, server, gtid, {
    confirm: async () => assert.equal(await server.executed(), executed),
  });
  for (const [name, { conflicts = [], isUnpredicted }] of cases) {
    await t.step(name.replaceAll("_", " "), async () => {
      const found = first.conflicts.filter(({ schema }) => schema === name);
      assert.deepEqual(found.map(({ reason }) => reason).sort(), conflicts);
      const predicted = first.planned.filter(({ schema }) => schema === name)
        .reduce((sum, table) => sum + table.conflicts, 0);
      assert.equal(predicted, isUnpredicted ? 0 : conflicts.length);
      assert.deepEqual(await contentOf(server, name), await contentOf(server, `${name}_twin`));
    });
  }

  await t.step("a conflict is saved with its old values", () => {
    assert.deepEqual(first.conflicts.find(({ schema }) => schema === "reused_keys"), {
      schema: "reused_keys",
      table: "t",
      change: "deleted",
      reason: "duplicate",
      before: { id: "1", a: "a", b: "1", u: "1" },
      after: null,
    });
  });

  await t.step("the preview has the later value of a conflict, and marks UTC", () => {
    const valuesIn = (name: string) =>
      first.samples.filter(({ schema }) => schema === name).flatMap(({ values }) => values);
    assert.deepEqual(valuesIn("compared_by_bytes").flatMap(({ later }) => later ?? []), [
      "X",
      "x ",
    ]);
    const [key] = valuesIn("timestamp_key");
    assert.deepEqual([key?.before, key?.isUtc], ["2020-09-13 21:30:00", true]);
  });

  await t.step("the preview shows a binary string as text if it is readable", () => {
    const [sample] = first.samples.filter(({ schema }) => schema === "binary_strings");
    const shown = sample!.values.map(({ before }) => before?.slice(0, 10));
    assert.deepEqual(shown, ["1", "Straße", "0x00FF", "éééééééééé"]);
  });

  await t.step("a second run keeps later work that equals the mistake", async () => {
    await server.sql("UPDATE other_column.t SET a = 'x'", "DELETE FROM deleted_types.t");
    const executed = await server.executed();
    assert.deepEqual((await undo(lab, server, gtid)).conflicts, first.conflicts);
    assert.equal(await server.executed(), executed);
  });
});
