import assert from "node:assert/strict";
import { dateTime, withLocalTimes, withRebuildChoices } from "./format.ts";

Deno.test("a time in a message is in the browser's zone, but not in a command", () => {
  const time = "2026-11-23 15:58:33Z";
  const local = dateTime(Date.UTC(2026, 10, 23, 15, 58, 33));
  assert.equal(withLocalTimes(`paused until ${time}: wait`), `paused until ${local}: wait`);
  for (const command of [`xenon restore --to "${time}"`, `xenon restore --to ${time}`]) {
    assert.equal(withLocalTimes(command), command);
  }
});

Deno.test("a time without a zone is not taken for the browser's", () => {
  assert.equal(dateTime("2026-11-23 15:58:33"), "2026-11-23 15:58:33 in that host's time zone");
});

Deno.test("a rebuild's advice names the dialog's choice, but a command keeps its option", () => {
  for (const advice of ["use another donor, or --force", "review them, then use --force"]) {
    assert.ok(withRebuildChoices(advice).endsWith(' choose "Rebuild anyway"'));
  }
  const command = "xenon mysql rebuildme --force";
  assert.equal(withRebuildChoices(command), command);
});
