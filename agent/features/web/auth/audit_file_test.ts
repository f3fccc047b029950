import assert from "node:assert/strict";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { auditHooks } from "./audited_calls.ts";
import { AuditLog } from "./audit_log.ts";
import { openAuditFile } from "./audit_file.ts";

const bytesMax = 2_000;
const change = {
  caller: "token alice",
  remote: "10.0.0.9",
  action: "raft.pause",
  details: "",
  error: null,
};
const all = { kind: "all", limit: 1_000 } as const;

function scene() {
  const directory = Deno.makeTempDirSync();
  const clock = new FakeClock();
  const logged: string[] = [];
  const open = () =>
    new AuditLog({
      self: "a:1",
      clock,
      date: clock.now,
      log: { write: (_level, line) => void logged.push(line) },
      files: {
        changes: openAuditFile(`${directory}/changes`, bytesMax),
        denied: openAuditFile(`${directory}/denied`, bytesMax),
      },
    });
  return {
    directory,
    clock,
    logged,
    open,
    [Symbol.dispose]: () => Deno.removeSync(directory, { recursive: true }),
  };
}

Deno.test("a change survives a restart and a half-written line, and is in the agent's log", async () => {
  using stage = scene();
  await stage.open().change(change);
  Deno.writeTextFileSync(`${stage.directory}/changes`, '{"version":2}\n{"version":1,"at', {
    append: true,
  });
  await stage.open().change({ ...change, error: "no quorum" });
  assert.deepEqual((await stage.open().read(all)).map(({ result }) => result), ["ok", "failed"]);
  assert.equal(stage.logged[0], "Audit: token alice from 10.0.0.9: raft.pause: ok");
  assert.equal((Deno.statSync(`${stage.directory}/changes`).mode ?? 0) & 0o777, 0o600);
});

Deno.test("every denial is counted, and a flood neither fills the disk nor erases a change", async () => {
  using stage = scene();
  const audit = stage.open();
  await audit.change(change);
  const flood = () => {
    for (let count = 0; count < 10_000; count++) {
      audit.deny({ ...change, remote: `10.1.0.${count % 250}`, error: "no token" });
    }
  };
  flood();
  const [last] = (await audit.read({ kind: "denied", limit: 1_000 })).filter(({ count }) =>
    count > 1_000
  );
  // Twenty addresses are listed with 40 denials each, and the first of the rest has its own entry.
  assert.deepEqual([last?.remote, last?.count], ["(several)", 10_000 - 20 * 40 - 1]);
  for (let minute = 0; minute < 3; minute++) {
    await stage.clock.advance(60_000);
    flood();
  }
  await audit.close();
  assert.equal((await audit.read({ ...all, kind: "changes" })).length, 1);
  await audit.read(all);
  for (const { name } of Deno.readDirSync(stage.directory)) {
    assert.ok(Deno.statSync(`${stage.directory}/${name}`).size < bytesMax + 500, name);
  }
  assert.equal(stage.logged.length, 1 + 4);
});

Deno.test("a write error goes to the agent's log with the entry", async () => {
  using stage = scene();
  Deno.mkdirSync(`${stage.directory}/changes.1/full`, { recursive: true });
  Deno.writeTextFileSync(`${stage.directory}/changes`, "\n".repeat(bytesMax));
  await stage.open().change(change);
  assert.match(stage.logged[1] ?? "", /^Cannot write to the audit log .*token alice/);
});

Deno.test("calls that change something are audited without their secrets, and reads are not", async () => {
  using stage = scene();
  const audit = stage.open();
  const calls = {
    "node.status": {},
    "user.change": { kind: "create", user: "app", host: "%", password: "hunter2" },
    "node.set": { key: "webhooks.urls", value: "hunter2", write: true },
    "mysql.setGlobal": { statement: "SET GLOBAL report_password = 'hunter2'" },
  };
  for (const [method, params] of Object.entries(calls)) {
    const call = {
      id: 1,
      method,
      params,
      sealed: false,
      from: null,
      cluster: null,
      user: "bob@db1",
    };
    const error = method === "mysql.setGlobal" ? "Cannot set report_password to 'hunter2'" : null;
    auditHooks(audit).onCall({ call, remote: "10.0.0.1", peerName: null, error });
  }
  const entries = await audit.read(all);
  assert.deepEqual(entries.map(({ action }) => action), Object.keys(calls).slice(1));
  assert.equal(entries[0]?.caller, "cluster secret (bob@db1)");
  assert.match(JSON.stringify(entries.at(-1)), /Cannot set report_password to \.\.\./);
  assert.doesNotMatch(JSON.stringify([entries, stage.logged]), /hunter2/);
});
