import assert from "node:assert/strict";
import { read, writeDurably } from "./files.ts";
import { lockStateDirectory } from "../state/lock.ts";
import { FrozenTime } from "../../tests/fakes/frozen_time.ts";

Deno.test("read() returns null for a missing file and the text of a present one", async () => {
  await withDirectory(async (directory) => {
    assert.equal(await read("STATE", `${directory}/state.json`), null);
    await writeDurably("STATE", `${directory}/state.json`, "one");
    assert.equal(await read("STATE", `${directory}/state.json`), "one");
  });
});

Deno.test("writeDurably() leaves one private file with the last text", async () => {
  await withDirectory(async (directory) => {
    const path = `${directory}/state.json`;
    const texts = Array.from({ length: 20 }, (_, index) => `${index}`.repeat(1 + index * 100));
    await Promise.all(texts.map((text) => writeDurably("STATE", path, text)));
    assert.equal(await read("STATE", path), texts.at(-1));
    const names = [...Deno.readDirSync(directory)].map((entry) => entry.name);
    assert.deepEqual(names, ["state.json"]);
    assert.equal((Deno.statSync(path).mode ?? 0) & 0o777, 0o600);
  });
});

Deno.test("writeDurably() calls during a write share the next one", async () => {
  await withDirectory(async (directory) => {
    const path = `${directory}/state.json`;
    const first = writeDurably("STATE", path, "first");
    await read("STATE", path);
    const seen = await Promise.all(
      ["second", "third", "last"].map(async (text) => {
        await writeDurably("STATE", path, text);
        return Deno.readTextFileSync(path);
      }),
    );
    await first;
    assert.deepEqual(seen, ["last", "last", "last"]);
  });
});

Deno.test("writeDurably() names the call and the path when it fails, and works again later", async () => {
  await withDirectory(async (directory) => {
    const path = `${directory}/absent/state.json`;
    await assert.rejects(writeDurably("VOTE", path, "x"), (error: Error) => {
      assert.match(error.message, /^Cannot write ".*absent\/state.json" for VOTE: /);
      assert.ok(error.cause instanceof Deno.errors.NotFound);
      return true;
    });
    Deno.mkdirSync(`${directory}/absent`);
    await writeDurably("VOTE", path, "y");
    assert.equal(await read("VOTE", path), "y");
  });
});

Deno.test("writeDurably() leaves no partial file on a full disk", async () => {
  await withDirectory(async (directory) => {
    const path = `${directory}/history.json`;
    await writeDurably("HISTORY", path, "old");
    Deno.symlinkSync("/dev/full", `${path}.new`);
    await assert.rejects(writeDurably("HISTORY", path, "new"), /No space left on device/);
    assert.deepEqual([...Deno.readDirSync(directory)].map(({ name }) => name), ["history.json"]);
    assert.equal(await read("HISTORY", path), "old");
  });
});

Deno.test("writeDurably() waits for an earlier timed-out write, so that the last text wins", async () => {
  await withDirectory(async (directory) => {
    const path = `${directory}/state.json`;
    // A large write to a pipe blocks while nothing is read.
    const { code } = await new Deno.Command("mkfifo", { args: [`${path}.new`] }).output();
    assert.equal(code, 0);
    using time = new FrozenTime();
    const first = writeDurably("STATE", path, "x".repeat(4_000_000));
    using reader = await Deno.open(`${path}.new`);
    await assert.rejects(time.advanceUntil(first, 10_000), /did not answer within/);
    Deno.renameSync(`${path}.new`, `${directory}/pipe`);
    let settled = false;
    const second = writeDurably("STATE", path, "two").finally(() => settled = true);
    await writeDurably("OTHER", `${directory}/other.json`, "started later");
    assert.equal(settled, false, "it did not wait");
    reader.close();
    await second;
    assert.equal(await read("STATE", path), "two");
  });
});

Deno.test("read() passes on every failure but a missing file", async () => {
  await withDirectory(async (directory) => {
    await assert.rejects(read("STATE", directory), /^Error: Cannot read ".*" for STATE: /);
  });
});

Deno.test("lockStateDirectory() keeps a second agent out and names the first", async () => {
  await withDirectory(async (directory) => {
    const meta = `${directory}/meta`;
    {
      using _first = await lockStateDirectory(meta);
      await assert.rejects(lockStateDirectory(meta), new RegExp(`pid ${Deno.pid}\\)`));
    }
    using _again = await lockStateDirectory(meta);
  });
});

Deno.test("lockStateDirectory() is free again after its holder was killed", async () => {
  await withDirectory(async (directory) => {
    const lockModule = JSON.stringify(import.meta.resolve("../state/lock.ts"));
    const source = `
      const { lockStateDirectory } = await import(${lockModule});
      const lock = await lockStateDirectory(${JSON.stringify(directory)});
      console.log("locked", lock.path);
      await new Promise(() => setInterval(() => {}, 1000));
    `;
    const child = new Deno.Command(Deno.execPath(), {
      args: ["eval", source],
      stdout: "piped",
      stderr: "null",
    }).spawn();
    const reader = child.stdout.getReader();
    await reader.read();
    await assert.rejects(lockStateDirectory(directory), new RegExp(`pid ${child.pid}\\)`));
    child.kill("SIGKILL");
    await child.status;
    await reader.cancel();
    using _lock = await lockStateDirectory(directory);
  });
});

async function withDirectory(test: (directory: string) => Promise<void>): Promise<void> {
  const directory = await Deno.makeTempDir({ prefix: "xenon-files-" });
  try {
    await test(directory);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}
