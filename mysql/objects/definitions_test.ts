import assert from "node:assert/strict";
import { defineObjects } from "./definitions.ts";

Deno.test("a keyring plugin is not installed with a statement", async () => {
  const query = () =>
    Promise.resolve([{ PLUGIN_TYPE: "KEYRING", PLUGIN_LIBRARY: "keyring_file.so" }]);
  await assert.rejects(defineObjects(query, "plugin", [["keyring_file"]]), /early-plugin-load/);
});
