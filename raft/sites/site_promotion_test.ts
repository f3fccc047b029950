import assert from "node:assert/strict";
import { demotionOf } from "./site_promotion.ts";

Deno.test("a site that one standby replaced by force cannot give the writes to another", () => {
  const planned = { cluster: "north", forced: false };
  assert.equal(demotionOf(undefined, planned, "west"), "refuse");
  assert.equal(demotionOf(undefined, planned, "north"), "follow");
  assert.equal(demotionOf(undefined, planned), "follow");
  assert.equal(demotionOf(undefined, { ...planned, forced: true }, "west"), "readOnly");
});
