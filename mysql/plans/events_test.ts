import assert from "node:assert/strict";
import {
  type EventNote,
  type EventRow,
  markDoubtful,
  newestNote,
  nextNote,
  notesQuery,
  readEvents,
  restoreEvents,
  writeNote,
} from "./events.ts";

const event: EventRow = {
  schema: "shop",
  name: "nightly",
  definer: "app@localhost",
  state: "replica",
  sqlMode: "ANSI",
  characterSet: "utf8mb4",
  collation: "utf8mb4_general_ci",
  alteredAt: 100,
  once: false,
  over: false,
};
const note: EventNote = { term: 3, number: 7, on: [["shop", "nightly", 100]], off: [] };

Deno.test("events get back the state that they had on the old primary", () => {
  const weird = { ...event, name: "it`s 'off'", definer: "o`x@y@%" };
  const told: EventNote = { ...note, off: [["shop", weird.name, 100]] };
  const { statements, unknown } = restoreEvents([event, weird], told);
  assert.deepEqual(statements.map(({ sql }) => sql), [
    "SET SESSION sql_mode = 'ANSI', character_set_client = 'utf8mb4', " +
    "collation_connection = 'utf8mb4_general_ci', timestamp = 100, lock_wait_timeout = 1",
    "ALTER DEFINER = `app`@`localhost` EVENT `shop`.`nightly` ENABLE",
    "SET SESSION sql_mode = 'ANSI', character_set_client = 'utf8mb4', " +
    "collation_connection = 'utf8mb4_general_ci', timestamp = 100, lock_wait_timeout = 1",
    "ALTER DEFINER = `o``x@y`@`%` EVENT `shop`.`it``s 'off'` DISABLE",
  ]);
  assert.deepEqual(unknown, []);
});

Deno.test("events that changed after the note, expired or were never recorded are left alone", () => {
  const over = { statements: [], afterwards: [], unknown: [], over: ["`shop`.`nightly`"] };
  assert.deepEqual(restoreEvents([{ ...event, over: true }], note), over);
  const later = { ...event, alteredAt: 101 };
  const foreign = { ...event, characterSet: "latin1", name: "nächtlich" };
  const told = { ...note, on: [...note.on, ["shop", "nächtlich", 100] as const] };
  for (const one of [later, foreign]) {
    const { statements, unknown } = restoreEvents([one], told);
    assert.deepEqual([statements.length, unknown], [0, [`\`shop\`.\`${one.name}\``]]);
  }
  assert.equal(restoreEvents([event], null).unknown.length, 1);
  const own = [{ ...event, state: "on" as const }, { ...event, state: "off" as const }];
  assert.deepEqual(restoreEvents(own, null), {
    statements: [],
    afterwards: [],
    unknown: [],
    over: [],
  });
});

Deno.test("a new primary reports its own events if they are overdue, or disabled only there", () => {
  const version = { major: 8, minor: 4, patch: 0, text: "8.4.0" };
  const isMarked = (change: Partial<EventRow>, told: EventNote | null = note) =>
    markDoubtful([{ ...event, ...change }], told, version)
      .some(({ sql }) => sql.endsWith("DISABLE ON REPLICA"));
  assert.ok(isMarked({ state: "on", over: true }, null));
  assert.ok(isMarked({ state: "off", alteredAt: 500 }));
  const reported = nextNote([{ ...event, over: true }], note, 4);
  assert.ok(isMarked({ state: "off", over: true }, newestNote([{ note: reported }])));
  assert.ok(!isMarked({ state: "off", over: true }));
  assert.ok(!isMarked({ state: "off" }, { ...note, on: [], off: note.on }));
  assert.ok(!isMarked({ state: "on" }));
  assert.ok(!isMarked({ alteredAt: 500 }));
});

Deno.test("a note is written when the events changed, and the newest one counts", () => {
  const on = { ...event, state: "on" } as const;
  assert.equal(nextNote([on], note, 4), null);
  assert.equal(nextNote([], null, 4), null);
  const next = nextNote([{ ...on, alteredAt: 101 }, { ...event, name: "new" }], note, 4);
  assert.deepEqual(next, { term: 4, number: 8, on: [["shop", "nightly", 101]], off: [] });
  const rows = [{ note: JSON.stringify(note) }, { note: next }, { note: null }, { note: '"x"' }];
  assert.deepEqual(newestNote(rows), next);
  assert.equal(newestNote([]), null);
});

Deno.test("a note is an account attribute, if the version supports those", () => {
  const version = (patch: number) => ({ major: 8, minor: 0, patch, text: `8.0.${patch}` });
  assert.equal(notesQuery(version(20)), null);
  assert.match(notesQuery(version(21)) ?? "", /USER_ATTRIBUTES/);
  assert.equal(
    writeNote("repl_1", { term: 1, number: 1, on: [["a'b", "c", 5]], off: [] }).sql,
    `ALTER USER IF EXISTS 'repl_1'@'%' ATTRIBUTE '{"xenon_events":` +
      `{"term":1,"number":1,"on":[["a''b","c",5]],"off":[],"overdue":null,"scheduler":null}}'`,
  );
});

Deno.test("event states are read in every version's spelling", () => {
  const row = {
    event_schema: "shop",
    name: "nightly",
    definer: "app@localhost",
    sql_mode: "ANSI",
    character_set: "utf8mb4",
    collation: "utf8mb4_general_ci",
    altered_at: "100",
    is_over: 0,
    is_once: 0,
  };
  const states = ["ENABLED", "DISABLED", "SLAVESIDE_DISABLED", "REPLICA_SIDE_DISABLED"];
  const read = readEvents(states.map((status) => ({ ...row, status })));
  assert.deepEqual(read.map(({ state }) => state), ["on", "off", "replica", "replica"]);
  assert.deepEqual(read[3], event);
});
