import assert from "node:assert/strict";
import { FrozenTime } from "../../../tests/fakes/frozen_time.ts";
import * as v from "valibot";
import { readConfigText } from "../../base/config/config.ts";
import { RunningConfig } from "../../base/config/running_config.ts";
import { createLogger, openLogFile } from "../log/logger.ts";
import { loadSecrets } from "../../base/credentials/secrets.ts";
import { Reload } from "./reload.ts";
import { reloadedSchema } from "../../base/schemas/node.ts";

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
  const write = async (text: string) => {
    Deno.writeTextFileSync(path, text);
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
