import assert from "node:assert/strict";
import fc from "fast-check";
import { formatTime, parseSingleGtid, parseTablePattern, parseZonedTime } from "./target.ts";

Deno.test("every form of a zone gives the same time", () => {
  for (
    const time of [
      "15:58Z",
      "15:58:00 UTC",
      "17:58+02:00",
      "10:58:00-0500",
      "17:58 Europe/Berlin",
      "17:58+02",
      "15:58 utc",
      "15:58 GMT",
      "17:58 cest",
      "23:58 UTC+8",
      "8:58 PDT",
      "15:58:00,000000000z",
    ]
  ) {
    assert.equal(parseZonedTime(`2026-07-31 ${time}`), Date.UTC(2026, 6, 31, 15, 58), time);
  }
  assert.equal(parseZonedTime("2026/01/31 16:58 CET"), Date.UTC(2026, 0, 31, 15, 58));
  // The abbreviation decides in the hour that repeats.
  assert.equal(parseZonedTime("2026-10-25 02:30 CET"), Date.UTC(2026, 9, 25, 1, 30));
});

Deno.test("a time that has no zone, does not exist or is ambiguous is refused", () => {
  const times = [
    "2026-07-31 15:58:33",
    "2026-02-30 10:00Z",
    "2026-07-31 10:00 Mars/Olympus",
    "2026-07-31 10:00 CET",
    "2026-01-31 10:00 CST",
    "01/02/2026 10:00Z",
    "2026-03-29 02:30 Europe/Berlin",
    "2026-10-25 02:30 Europe/Berlin",
  ];
  for (const time of times) assert.equal(parseZonedTime(time), null, time);
});

Deno.test("a printed commit time is read back exactly", () => {
  fc.assert(fc.property(fc.integer({ min: 1.6e15, max: 2.5e15 }), (micros) => {
    assert.equal(parseZonedTime(formatTime(micros / 1_000)), micros / 1_000);
  }));
});

Deno.test("--before takes exactly one GTID", () => {
  const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
  assert.equal(parseSingleGtid(`${uuid.toUpperCase()}:tag:7`), `${uuid}:tag:7`);
  for (const text of [`${uuid}:1-2`, uuid, "", "7"]) assert.equal(parseSingleGtid(text), null);
});

Deno.test("--only and --exclude take a schema or a table", () => {
  for (const word of ["shop", "shop.*"]) {
    assert.deepEqual(parseTablePattern(word), { schema: "shop", name: null });
  }
  assert.deepEqual(parseTablePattern("shop.`a.b`"), { schema: "shop", name: "a.b" });
  for (const word of ["", "shop.", "a.b.c", "shop.a*"]) {
    assert.equal(parseTablePattern(word), null, word);
  }
});
