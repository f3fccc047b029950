import assert from "node:assert/strict";
import { realDirectories } from "../files/real_directories.ts";
import { ScratchServer } from "./scratch_server.ts";
import { ScratchTemplate } from "./scratch_template.ts";

const owner = { uid: Deno.uid() ?? 0, gid: Deno.gid() ?? 0 };
const offer = {
  version: "9.7.0",
  pageSize: 16_384,
  dataFilePath: "ibdata1:12M:autoextend",
  characterSet: "utf8mb4",
  fileNameCharacterSet: null,
  collation: "utf8mb4_0900_ai_ci",
  libraries: [],
  dataBytes: 0,
};

function temporaryDirectory() {
  const path = Deno.makeTempDirSync({ prefix: "xenon-scratch-" });
  return { path, [Symbol.dispose]: () => Deno.removeSync(path, { recursive: true }) };
}

function templateIn(parent: string, version: string): ScratchTemplate {
  return new ScratchTemplate({ parent, directories: realDirectories, version, owner, offer });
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
  const starting = ScratchServer.start({
    isolation: { options: [], manifest: null },
    mysqld,
    directory,
    owner,
    directories: realDirectories,
    offer,
    template,
    donor: "127.0.0.1:3306",
    signal: new AbortController().signal,
  });
  // The message depends on whether the program exits before the first check of its process.
  await assert.rejects(starting, /Cannot start the temporary|exited immediately/);
  const starts = Deno.readTextFileSync(`${path}/starts`).trim().split("\n");
  assert.deepEqual(starts, ["torn", "new"]);
  await template.take(`${path}/taken`);
  assert.deepEqual([...Deno.readDirSync(`${path}/taken`)].map(({ name }) => name), ["new"]);
});

/** A fake mysqld that initializes one file, and on each start records its data and exits. */
function program(directory: string): string {
  return `#!/bin/sh
case "$*" in
*--version*) echo "mysqld  Ver 9.7.0 for Linux on x86_64" ;;
*--initialize*) mkdir '${directory}/scratch' && touch '${directory}/scratch/new' ;;
*) ls '${directory}/scratch' >>'${directory}/../starts'; exit 1 ;;
esac
`;
}
