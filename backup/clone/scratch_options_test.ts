import assert from "node:assert/strict";
import * as v from "valibot";
import { scratchOptionFile } from "./scratch_options.ts";
import { offerSchema } from "./offer.ts";

/** As the agent of an earlier version sends it. */
const earlier = {
  version: "8.0.40",
  pageSize: 16_384,
  dataFilePath: "ibdata1:12M:autoextend",
  characterSet: "latin1",
  collation: "latin1_swedish_ci",
  libraries: ["semisync_master.so", "mysql_clone.so", "semisync_slave.so", "a.so\nuser=root"],
  dataBytes: 0,
};

function lines(offer: unknown): readonly string[] {
  const places = { directory: "/j", data: "/j/scratch", socket: "/j/s" };
  const text = scratchOptionFile({
    ...places,
    uid: null,
    offer: v.parse(offerSchema, offer),
    donor: "b:3306",
  });
  return text.split("\n");
}

Deno.test("the receiving server has the donor's character_set_filesystem", () => {
  const set = (offer: unknown) => lines(offer).filter((line) => line.includes("filesystem"));
  assert.deepEqual(set({ ...earlier, fileNameCharacterSet: "utf8mb4" }), [
    "character_set_filesystem=utf8mb4",
  ]);
  assert.deepEqual(set(earlier), []);
});

Deno.test("the receiving server loads the donor's plugins under the donor's library names", () => {
  assert.deepEqual(lines(earlier).filter((line) => line.startsWith("plugin_load_add")), [
    "plugin_load_add=mysql_clone.so",
    "plugin_load_add=semisync_master.so",
    "plugin_load_add=semisync_slave.so",
  ]);
});
