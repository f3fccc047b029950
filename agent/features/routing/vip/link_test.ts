import assert from "node:assert/strict";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { openLink } from "./link.ts";

Deno.test("an interface without link detection is up, and an unknown one is missing", () => {
  const clock = new FakeClock();
  using loopback = openLink("lo", clock);
  using unknown = openLink("xenon-none", clock);
  assert.deepEqual([loopback.read(), unknown.read()], ["up", "missing"]);
  assert.throws(() => openLink("a-long-alternative-name", clock), /main name/);
});
