import assert from "node:assert/strict";
import { parseVersion } from "../../../mysql/version.ts";
import {
  backupCommand,
  damagedFileIn,
  failedOnDdl,
  lockStageIn,
  optionFile,
  readInfo,
  readPosition,
  readToolVersion,
  toolVersionProblem,
  whyUnfinished,
} from "./commands.ts";

const one = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
const two = "8a94f357-aab4-11df-86ab-c80aa9429444";

Deno.test("backupCommand() names the option file first and no password at all", () => {
  const command = backupCommand({
    toolDirectory: "/opt/bin",
    optionFile: "/run/x/options.cnf",
    server: { user: "root", host: "localhost", port: 3306, socket: null },
    workDirectory: "/run/x",
    parallel: 4,
    throttle: 100,
  });
  assert.deepEqual(command, [
    "/opt/bin/xtrabackup",
    "--defaults-file=/run/x/options.cnf",
    "--host=localhost",
    "--port=3306",
    "--user=root",
    "--backup",
    "--no-version-check",
    "--ftwrl-wait-timeout=540",
    "--ftwrl-wait-threshold=2",
    "--ftwrl-wait-query-type=all",
    "--throttle=100",
    "--parallel=4",
    "--stream=xbstream",
    "--target-dir=/run/x",
  ]);
});

Deno.test("optionFile() includes the configured TLS settings", () => {
  const text = optionFile(new Map(), "p", { mode: "VERIFY_CA", caFile: "/ca.pem" });
  assert.match(text, /\npassword="p"\nssl-mode=VERIFY_CA\nssl-ca="\/ca\.pem"\n$/);
});

Deno.test("optionFile() has only the running server's values, and quotes the password", () => {
  const variables = new Map([["datadir", "/db/"], ["innodb_flush_method", ""], ["socket", "/s"]]);
  assert.equal(
    optionFile(variables, 'a"b\\c#d'),
    '[mysqld]\ndatadir="/db/"\n[client]\nsocket="/s"\npassword="a\\"b\\\\c#d"\n',
  );
});

Deno.test("whyUnfinished() shows a fatal error, and neither its stack trace nor a client's query", () => {
  const fatal =
    "[FATAL] InnoDB: An optimized(without redo logging) DDLoperation has been performed.";
  const query = "261231 11:00:00 Waiting for query 9 (duration 3 sec): SELECT\n'error: secret'";
  const output = `${fatal}\n  Retry the backup\nInnoDB: error: trace\nPlease report a bug\n`;
  assert.equal(whyUnfinished(output), `${fatal} Retry the backup`);
  assert.ok(failedOnDdl(output));
  assert.doesNotMatch(
    whyUnfinished(`${query}261231 11:00:01 Unable to obtain lock`) ?? "",
    /secret/,
  );
  assert.equal(lockStageIn(query), "waiting");
  assert.equal(lockStageIn(`${query}261231 Executing FLUSH TABLES WITH READ LOCK...`), "locking");
});

Deno.test("whyUnfinished() shows the DDL error of version 8.0.6, which has no log level", () => {
  const error = "An optimized (without redo logging) DDL operation has been performed.";
  const output = `${error}\n    PXB will not be able to take a consistent backup.\n`;
  assert.equal(whyUnfinished(output), error);
  const query = "270105 08:13:01 Waiting for query 9 (duration 3 sec): SELECT 'secret'";
  assert.equal(whyUnfinished(`${query}${output}`), `270105 08:13:01 ${error}`);
});

Deno.test("damagedFileIn() finds the file of a damaged page, also of the first one", () => {
  const read =
    "[01] xtrabackup: Error: failed to read page after 10 retries. File ./a/b.ibd seems to be corrupted.";
  assert.equal(damagedFileIn(read), "./a/b.ibd");
  assert.equal(
    damagedFileIn("InnoDB: Checksum mismatch in datafile: ./a/b.ibd, Space ID:7"),
    "./a/b.ibd",
  );
  assert.equal(
    damagedFileIn("Database page corruption detected at page 6, retrying..."),
    undefined,
  );
});

Deno.test("whyUnfinished() requires the marker in the last line", () => {
  const marker = "2026-11-25T18:43:17.1-00:00 0 [Note] [MY-011825] [Xtrabackup] completed OK!";
  assert.equal(whyUnfinished(`copying\n${marker}\n\n`), null);
  assert.equal(whyUnfinished("261125 18:43:17 completed OK!\n"), null);
  assert.match(whyUnfinished("") ?? "", /no output/);
  assert.match(whyUnfinished(`${marker}\nsomething more`) ?? "", /something more/);
  assert.match(whyUnfinished("was not completed OK! I fear") ?? "", /last line is not/);
});

Deno.test("whyUnfinished() shows the last error rather than the last line", () => {
  const output = "[ERROR] Can't write: No space left on device\n[Note] cleaning up\n";
  assert.match(whyUnfinished(output) ?? "", /No space left/);
});

Deno.test("readPosition() joins a GTID set that spans several lines", () => {
  assert.equal(
    readPosition(`binlog.000003\t1234\t${two}:1-5,\n${one}:1-3\n`),
    `${one}:1-3,\n${two}:1-5`,
  );
  assert.equal(readPosition("binlog.000003\t1234\n"), "");
  assert.equal(readPosition("binlog.000003\t1234\t\n"), "");
});

Deno.test("readPosition() refuses invalid text", () => {
  for (const text of ["", "binlog.000003 1234", "binlog.000003\tx\t", "b\t1\tnonsense"]) {
    assert.throws(() => readPosition(text), SyntaxError, text);
  }
});

Deno.test("readInfo() finds versions and the set over several lines", () => {
  const text = [
    "uuid = 1",
    "tool_version = 8.0.35-31",
    "server_version = 8.0.36",
    `binlog_pos = filename 'b.3', position '9', GTID of the last change '${one}:1-3,`,
    `${two}:1-5'`,
    "innodb_from_lsn = 0",
  ].join("\n");
  assert.deepEqual(readInfo(text), {
    gtidSet: `${one}:1-3,\n${two}:1-5`,
    toolVersion: "8.0.35-31",
    serverVersion: "8.0.36",
  });
  assert.throws(() => readInfo("nothing here"), SyntaxError);
});

Deno.test("toolVersionProblem() requires the server's series and support for its patch level", () => {
  const server = (text: string) => {
    const read = parseVersion(text);
    assert.ok(read.ok);
    return read.version;
  };
  assert.equal(toolVersionProblem("8.0.35-31", server("8.0.36")), null);
  const early = readToolVersion("xtrabackup version 8.0.13 based on MySQL server 8.0.20") ?? "";
  assert.equal(toolVersionProblem(early, server("8.0.20")), null);
  assert.match(toolVersionProblem(early, server("8.0.21")) ?? "", /is newer/);
  const oldest = readToolVersion("xtrabackup version 8.0.6 based on MySQL server 8.0.14") ?? "";
  assert.equal(toolVersionProblem(oldest, server("8.0.19")), null);
  assert.match(toolVersionProblem(oldest, server("8.0.20")) ?? "", /is newer/);
  assert.equal(toolVersionProblem("2.4.29", server("5.7.44")), null);
  assert.equal(toolVersionProblem("8.0.33-28", server("8.0.33")), null);
  assert.match(
    toolVersionProblem("8.0.33-28", server("8.0.36")) ?? "",
    /is newer: install .* 8\.0\.34/,
  );
  assert.match(
    toolVersionProblem("8.0.35-31", server("8.4.2")) ?? "",
    /install Percona XtraBackup 8\.4/,
  );
  assert.match(
    toolVersionProblem("8.0.35-31", server("5.7.44")) ?? "",
    /install Percona XtraBackup 2\.4/,
  );
});

Deno.test("readToolVersion() recognizes only xtrabackup", () => {
  const line = "xtrabackup version 8.0.35-31 based on MySQL server 8.0.35 Linux (x86_64)";
  assert.equal(readToolVersion(line), "8.0.35-31");
  assert.equal(readToolVersion("mariadb-backup based on MariaDB server 10.11.19"), undefined);
});

Deno.test("whyUnfinished() keeps the cause before its consequences, also within one line", () => {
  const entries = ["Different settings.", "No dictionary.", "No engine.", "Aborting"];
  const logged = entries.map((text) => `2027-01-01T07:38:57.355Z 0 [ERROR] [MY-010119] ${text}`);
  for (const separator of ["\n", " "]) {
    assert.equal(whyUnfinished(logged.join(separator)), entries.join(" "));
  }
});
