/** Loads a dump of one server into the schema `app` of another, with the clients beside `mysqld`. */
import assert from "node:assert/strict";
import { dirname } from "node:path";
import type { Sandbox } from "../../../sandbox/sandbox.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";

export async function reload(mysqld: string, from: Sandbox, to: Sandbox, dumpOptions: string) {
  const client = (name: string, { socket }: Sandbox) =>
    `${dirname(mysqld)}/${name} --no-defaults -uroot -S ${socket}`;
  const script = `dump=$(${client("mysqldump", from)} ${dumpOptions}) && ` +
    `printf '%s' "$dump" | ${client("mysql", to)} --skip-comments app`;
  const env = { MYSQL_PWD: from.rootPassword };
  const result = await run(["sh", "-c", script], { deadlineMs: 60_000, env });
  assert.ok(succeeded(result), describeResult(result));
}
