import assert from "node:assert/strict";
import * as v from "valibot";
import type { RpcMethods } from "../../base/schemas/rpc.ts";
import { settingMethods } from "./set_setting.ts";
import { setSchema } from "../../base/schemas/node.ts";

/** Calls `node.set` on an agent with this configuration file. */
async function tell(path: string, asked: Readonly<Record<string, unknown>>, problems = [""]) {
  let reloads = 0;
  const methods: RpcMethods = settingMethods({
    path,
    logger: { write: () => {} },
    reload: () => Promise.resolve(reloads++),
    check: () => Promise.resolve({ problems: problems.filter((one) => one !== ""), warnings: [] }),
  });
  const answer = v.parse(setSchema, await methods["node.set"]?.(asked, {} as never));
  return { answer, reloads };
}

const debug = { key: "log.level", value: "debug", write: true };

Deno.test("writing a setting keeps the file's mode and links, and a dry run writes nothing", async () => {
  const directory = Deno.makeTempDirSync({ prefix: "xenon-set-" });
  try {
    const [path, link] = [`${directory}/real.toml`, `${directory}/xenon.toml`];
    Deno.writeTextFileSync(path, '\ufeff[log] # ours\r\nlevel = "INFO"\r\n');
    Deno.chmodSync(path, 0o640);
    Deno.symlinkSync(path, link);
    const look = await tell(link, { ...debug, write: false });
    assert.deepEqual([look.answer?.from, look.answer?.to, look.reloads], ["INFO", "DEBUG", 0]);
    assert.match(Deno.readTextFileSync(path), /INFO/);

    const done = await tell(link, debug);
    assert.deepEqual([done.answer?.written, done.reloads], [true, 1]);
    const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(Deno.readFileSync(path));
    assert.equal(text, '\ufeff[log] # ours\r\nlevel = "DEBUG"\r\n');
    assert.equal((Deno.statSync(path).mode ?? 0) & 0o777, 0o640);
    assert.ok(Deno.lstatSync(link).isSymlink);
    assert.equal([...Deno.readDirSync(directory)].length, 2);
    assert.equal((await tell(link, debug)).answer?.written, false);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});

Deno.test("invalid values, and keys that name a program or file, are not written", async () => {
  const path = Deno.makeTempFileSync({ prefix: "xenon-set-" });
  try {
    const before = '[log]\nlevel = "INFO"\n';
    Deno.writeTextFileSync(path, before);
    await assert.rejects(tell(path, debug, ["a file is missing"]), /would not start/);
    const hook = { key: "raft.leader-start-command", value: "/bin/sh", write: true };
    await assert.rejects(tell(path, hook), /is specific to one host/);
    assert.equal(Deno.readTextFileSync(path), before);
    Deno.writeFileSync(path, new Uint8Array([0x5b, 0xff, 0xfe]));
    await assert.rejects(tell(path, debug), /not UTF-8/);
  } finally {
    Deno.removeSync(path);
  }
});
