import assert from "node:assert/strict";
import { formatBytes, formatElapsed, formatQuantity, parseQuantity, units } from "./units.ts";

Deno.test("parseQuantity() converts common spellings to the unit", () => {
  const durations = {
    "3s": 3000,
    " 3 Seconds ": 3000,
    "1.1s": 1100,
    "250MS": 250,
    "1h 30m": 5_400_000,
    "5\u00a0min": 300_000,
  };
  for (const [text, ms] of Object.entries(durations)) {
    assert.equal(parseQuantity(text, units.ms), ms, text);
  }
  assert.equal(parseQuantity("2w", units.days), 14);
  for (const text of ["1.5GB", "1.5 GiB", "1536m"]) {
    assert.equal(parseQuantity(text, units.megabytes), 1536, text);
  }
  assert.equal(parseQuantity("20 MB/s", units.megabytesPerSecond), 20);
});

Deno.test("parseQuantity() rejects ambiguous and malformed text", () => {
  for (const text of ["", "7", "s", "-3s", "1,5s", "1M", "1 month", "1h30", "3s 3s", "5GB"]) {
    assert.equal(parseQuantity(text, units.ms), null, text);
  }
  for (const text of ["100Mb/s", "100Mbps"]) {
    assert.equal(parseQuantity(text, units.megabytesPerSecond), null, text);
  }
});

Deno.test("formatQuantity() uses the largest exact suffix, and parses back", () => {
  assert.deepEqual([1200, 90_000, 604_800_000].map((ms) => formatQuantity(ms, units.ms)), [
    "1200ms",
    "90s",
    "7d",
  ]);
  for (const unit of Object.values(units)) {
    for (const value of [1, 60, 1000, 51_200, 99_999]) {
      assert.equal(parseQuantity(formatQuantity(value, unit), unit), value);
    }
  }
});

Deno.test("a measured size has the units of the settings", () => {
  const sizes = [0, 1023, 1536, 200 * 2 ** 20, 2 ** 51].map(formatBytes);
  assert.deepEqual(sizes, ["0 B", "1023 B", "1.5 KB", "200 MB", "2048 TB"]);
  assert.equal(parseQuantity(formatBytes(1.5 * 2 ** 30), units.megabytes), 1536);
});

Deno.test("formatElapsed() is coarser for longer durations", () => {
  assert.deepEqual(
    [400, 12_300, 185_000, 7_800_000, 3 * 86_400_000].map(formatElapsed),
    ["0.4 s", "12 s", "3 min 5 s", "2 h 10 min", "3 days"],
  );
});
