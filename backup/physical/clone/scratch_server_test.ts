import assert from "node:assert/strict";
import * as v from "valibot";
import { offerSchema } from "./offer.ts";
import { recipientOptions, ScratchTemplate, startScratchServer } from "./scratch_server.ts";

const owner = { uid: Deno.uid() ?? 0, gid: Deno.gid() ?? 0 };
const offer = {
  version: "9.7.0",
  pageSize: 16_384,
  dataFilePath: "ibdata1:12M:autoextend",
  characterSet: "utf8mb4",
  fileNameCharacterSet: "binary",
  collation: "utf8mb4_0900_ai_ci",
  libraries: [],
  packetBytes: 2 ** 26,
};

function temporaryDirectory() {
  const path = Deno.makeTempDirSync({ prefix: "xenon-scratch-" });
  return { path, [Symbol.dispose]: () => Deno.removeSync(path, { recursive: true }) };
}

function templateIn(parent: string, version: string): ScratchTemplate {
  return new ScratchTemplate({ parent, version, owner, offer });
}

Deno.test("a template is reused only for the same version and settings", async () => {
  using temporary = temporaryDirectory();
  const { path } = temporary;
  const template = templateIn(path, "9.7.0");
  assert.equal(await template.take(`${path}/none`), false);
  Deno.mkdirSync(`${path}/made`);
  Deno.writeTextFileSync(`${path}/made/ibdata1`, "first");
  await template.keep(`${path}/made`);
  assert.equal(await template.take(`${path}/taken`), true);
  assert.equal(Deno.readTextFileSync(`${path}/taken/ibdata1`), "first");

  const other = templateIn(path, "9.7.1");
  assert.equal(await other.take(`${path}/other`), false);
  await other.keep(`${path}/made`);
  assert.equal(await other.take(`${path}/other`), true);
  assert.equal(await template.take(`${path}/late`), false, "one is kept, no more");
});

Deno.test("a template on which the server does not start is replaced", async () => {
  using temporary = temporaryDirectory();
  const { path } = temporary;
  const directory = `${path}/.xenon-job-1`;
  Deno.mkdirSync(directory);
  const template = templateIn(path, "9.7.0");
  Deno.mkdirSync(`${path}/made`);
  Deno.writeTextFileSync(`${path}/made/torn`, "");
  await template.keep(`${path}/made`);
  const mysqld = `${path}/mysqld`;
  Deno.writeTextFileSync(mysqld, program(directory), { mode: 0o755 });
  const starting = startScratchServer({
    isolation: { options: [], manifest: null },
    mysqld,
    workDirectory: directory,
    owner,
    offer,
    stateDirectory: path,
    donor: "127.0.0.1:3306",
    signal: new AbortController().signal,
  });
  await assert.rejects(starting, /Cannot start the temporary/);
  const starts = Deno.readTextFileSync(`${path}/starts`).trim().split("\n");
  assert.deepEqual(starts, ["torn", "new"]);
  await template.take(`${path}/taken`);
  assert.deepEqual([...Deno.readDirSync(`${path}/taken`)].map(({ name }) => name), ["new"]);
});

/** A fake mysqld that initializes one file, and on each start records its data and exits. */
function program(directory: string): string {
  return `#!/bin/sh
case "$*" in
*--version*) echo 9.7.0 ;;
*--initialize*) mkdir -p '${directory}/scratch' && touch '${directory}/scratch/new' ;;
*) ls '${directory}/scratch' >>'${directory}/../starts'; exit 1 ;;
esac
`;
}

const received = {
  version: "8.0.40",
  pageSize: 16_384,
  dataFilePath: "ibdata1:12M:autoextend",
  characterSet: "latin1",
  collation: "latin1_swedish_ci",
  libraries: ["semisync_master.so", "mysql_clone.so", "semisync_slave.so", "a.so\nuser=root"],
  fileNameCharacterSet: "binary",
  packetBytes: 2 ** 26,
};

function optionsFor(offer: unknown): readonly string[] {
  return recipientOptions(v.parse(offerSchema, offer), "b:3306");
}

Deno.test("the receiving server has the donor's character_set_filesystem", () => {
  const set = (offer: unknown) => optionsFor(offer).filter((line) => line.includes("filesystem"));
  assert.deepEqual(set({ ...received, fileNameCharacterSet: "utf8mb4" }), [
    "--character-set-filesystem=utf8mb4",
  ]);
});

Deno.test("the receiving server loads the donor's plugins under the donor's library names", () => {
  assert.deepEqual(optionsFor(received).filter((line) => line.startsWith("--plugin-load-add")), [
    "--plugin-load-add=mysql_clone.so",
    "--plugin-load-add=semisync_master.so",
    "--plugin-load-add=semisync_slave.so",
  ]);
});
