import { Buffer } from "node:buffer";
import assert from "node:assert/strict";
import { FrozenTime } from "../../../../tests/fakes/frozen_time.ts";
import * as v from "valibot";
import { readConfigText } from "../../../config/config.ts";
import { RunningConfig } from "../../../config/running_config.ts";
import { createLogger, openLogFile } from "../log/logger.ts";
import { loadSecrets } from "../../../credentials/secrets.ts";
import { configEditor } from "./write_setting.ts";
import { Reload } from "./reload.ts";
import { reloadedSchema, setSchema } from "../../../schemas/node.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";

/** A configuration and a log in a temporary directory. */
async function open(directory: string) {
  const path = `${directory}/xenon.toml`;
  const passwordFile = `${directory}/password`;
  const start = `[mysql]\npasswd-file = "${passwordFile}"\n[log]\nfile = "${directory}/one.log"\n`;
  Deno.writeTextFileSync(passwordFile, "s3cret\n", { mode: 0o600 });
  Deno.writeTextFileSync(path, start);
  const read = readConfigText(start);
  assert.ok(read.kind === "config");
  const config = new RunningConfig(read);
  const logger = createLogger({
    level: "INFO",
    format: "text",
    open: () => openLogFile(config.log.file ?? ""),
  });
  const reload = new Reload({
    path,
    config,
    secrets: await loadSecrets(config),
    logger,
    check: () => Promise.resolve({ problems: [], warnings: [] }),
  });
  const write = async (text: string | Uint8Array) => {
    Deno.writeFileSync(path, Buffer.from(text));
    const answer = await reload.methods()["node.reload"]?.({}, {} as never);
    const decoded = v.parse(reloadedSchema, JSON.parse(JSON.stringify(answer)));
    assert.ok(decoded !== null);
    return decoded;
  };
  const logOf = async (name: string) => {
    await logger.flush(60_000);
    return Deno.readTextFileSync(`${directory}/${name}`);
  };
  return { config, logger, passwordFile, start, write, logOf };
}

Deno.test("a reload applies a valid file and ignores an invalid one", async () => {
  using _time = new FrozenTime();
  const directory = Deno.makeTempDirSync({ prefix: "xenon-reload-" });
  try {
    const { config, logger, passwordFile, start, write, logOf } = await open(directory);
    using _logger = logger;
    const wrong = await write(`${start}level = "DEBUG"\nformt = "json"\n`);
    assert.match(wrong.findings[0]?.sentence ?? "", /did you mean format/);
    assert.deepEqual([wrong.findings[0]?.line, wrong.changes], [6, []]);
    assert.equal(config.log.level, "INFO");
    assert.match(
      await logOf("one.log"),
      /xenon\.toml:6:1 log\.formt: .*\n.*keeps the previous/,
    );

    const latin = await write(Buffer.from(`${start}level = "DEBUG" # größer\n`, "latin1"));
    assert.match(latin.findings[0]?.sentence ?? "", /line 5 is not UTF-8/);
    assert.equal(config.log.level, "INFO");

    const nowhere = await write(start.replace("one.log", "absent/two.log"));
    assert.match(nowhere.findings[0]?.sentence ?? "", /^Cannot open log file/);
    assert.equal(config.log.file, `${directory}/one.log`);

    Deno.writeTextFileSync(passwordFile, "geheim\n");
    const good = await write(start.replace("one.log", "two.log"));
    assert.deepEqual(good.findings, []);
    assert.deepEqual(good.changes.map(({ key }) => key), ["log.file", "mysql.passwd-file"]);
    logger.write("info", "After it");
    assert.match(await logOf("two.log"), /After it/);
    assert.match(
      await logOf("one.log"),
      /log\.file: ".*one\.log" -> ".*two\.log", effective immediately/,
    );
    assert.doesNotMatch(await logOf("one.log") + JSON.stringify(good), /s3cret|geheim/);
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});

/** Calls `node.set` on an agent with this configuration file. */
async function tell(path: string, asked: Readonly<Record<string, unknown>>, problems = [""]) {
  let reloads = 0;
  const { methods }: { methods: RpcMethods } = configEditor({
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
    const path = `${directory}/real.toml`;
    const link = `${directory}/xenon.toml`;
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
