import assert from "node:assert/strict";
import { decodeCheckpoint } from "../../../../backup/rebuild/checkpoint.ts";
import { encodeState } from "../../../state/codec.ts";
import { JobJournal } from "./job_journal.ts";

/** An interrupted rebuild, with the keys of 0.3.0. */
const released = {
  number: 1,
  kind: "rebuild",
  wish: { from: null, method: "auto", force: false, dryRun: false, automatic: false },
  state: "running",
  step: "S10",
  word: "APPLYLOGGING",
  memo: {
    phase: "placing",
    method: "clone",
    donor: { id: "b:1", mysql: { host: "b", port: 3306 }, version: "8.4.0", dataBytes: null },
    wanted: "",
    places: [{ role: "data", folder: "/db/data", names: null, kept: ["ca.pem"] }],
    binaryLog: { folder: "/db/logs", base: "bin", index: "/db/logs/bin.index" },
    owner: { uid: 27, gid: 27 },
    aside: ".xenon-old-1",
    work: ".xenon-job-1",
    ran: true,
    keepOld: false,
    member: true,
    gtids: null,
  },
  apart: "job 1 is rebuilding it",
  startedAt: "2026-01-01T00:00:00",
  endedAt: null,
  sentence: "Prepared the new data",
  linesDropped: 0,
  lines: ["Prepared the new data"],
};

Deno.test("the journal of a released version is read, and written back unchanged", async () => {
  const written: string[] = [];
  const journal = new JobJournal({
    list: () => Promise.resolve(["job-1.json"]),
    read: () => Promise.resolve(encodeState(released)),
    writeDurably: (_call, _path, text) => Promise.resolve(void written.push(text)),
    remove: () => Promise.resolve(),
  }, "/state");
  const [record] = await journal.read();
  assert.ok(record !== undefined);
  const checkpoint = decodeCheckpoint(record.checkpoint);
  assert.equal(record.controlReason, "job 1 is rebuilding it");
  assert.equal(checkpoint?.locations[0]?.directory, "/db/data");
  assert.equal(checkpoint.holding, ".xenon-old-1");
  await journal.write({ ...record, checkpoint });
  assert.deepEqual(written, [encodeState(released)]);
});
