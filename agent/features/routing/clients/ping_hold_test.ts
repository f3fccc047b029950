/** When the rules that hold pings are added and removed. `tests/live/clients/pings_test.ts` runs them. */
import assert from "node:assert/strict";
import type { ProcessResult, RunOptions } from "../../../../lib/process.ts";
import type { ClientSession } from "../../../../mysql/operations/client_sessions.ts";
import { FakeClock, settle } from "../../../../tests/fakes/clock.ts";
import { PingHold } from "./ping_hold.ts";
import { clientsOf, holdCommand, pingHoldMs } from "./ping_rules.ts";

const app: ClientSession = { id: 7, host: "192.0.2.7", port: 5007, isApplication: true, tls: null };

class Primary {
  readonly clock = new FakeClock();
  readonly commands: string[] = [];
  readonly messages: string[] = [];
  listed: Promise<unknown> = Promise.resolve();
  refusal = "";
  sessions = [app];
  waiting = "";
  atVirtualIp = "";
  readonly busy = new Set<number>();
  readonly pings = new PingHold({
    clock: this.clock,
    vip: { address: "192.0.2.100", interface: "eth0" },
    log: { write: (level, message) => void this.messages.push(`${level} ${message}`) },
    database: {
      clientSessions: () => this.listed.then(() => ({ serverPort: 3306, sessions: this.sessions })),
      busySessions: () => Promise.resolve(this.busy),
    },
    runCommand: (command, options) => Promise.resolve(this.#run(command, options)),
  });

  #run(command: readonly string[], { stdin }: RunOptions): ProcessResult {
    if (!command.includes("list")) this.commands.push(stdin === undefined ? "remove" : "add");
    const ended = { how: "exit", code: this.refusal === "" ? 0 : 1 } as const;
    const output = {
      stdoutTail: command[0] === "ss" ? this.atVirtualIp : this.waiting,
      stdoutCut: false,
      stderrTail: this.refusal,
    };
    return { ...output, command, ended, durationMs: 0 };
  }

  /** Returns how long the drain has waited. */
  async begin(): Promise<number> {
    const startedAt = this.clock.now();
    const waited = this.pings.begin(500).then(() => this.clock.now() - startedAt);
    await settle();
    await this.clock.advance(500);
    return await waited;
  }
}

Deno.test("the rules outlast the demotion, and an earlier switchover does not remove them", async () => {
  const primary = new Primary();
  assert.equal(await primary.begin(), 50);
  primary.pings.end();
  await primary.begin();
  primary.pings.end();
  await primary.clock.advance(pingHoldMs - 501);
  assert.deepEqual(primary.commands, ["add", "add"]);
  await primary.clock.advance(1);
  assert.deepEqual(primary.commands, ["add", "add", "remove"]);
});

Deno.test("a ping that was just held within a transaction is released, and extends the drain", async () => {
  for (const isBusy of [false, true]) {
    const primary = new Primary();
    await primary.begin();
    primary.waiting = `elements = { ${app.port} expires 5s }`;
    if (isBusy) primary.busy.add(app.id);
    assert.equal(await primary.pings.delayMs(), isBusy ? 250 : 0);
    assert.equal(primary.commands.length, isBusy ? 2 : 1);
  }
});

Deno.test("a held ping on an idle session selects the open sessions of its host", async () => {
  const primary = new Primary();
  const sameHost = { ...app, id: 8, port: 5008 };
  primary.sessions = [app, sameHost, { ...app, id: 9, host: "192.0.2.9", port: 5009 }];
  await primary.begin();
  primary.pings.end();
  const toClose = async (
    ...open: number[]
  ) => [...await primary.pings.sessionsToClose(new Set(open))];
  assert.deepEqual(await toClose(7, 8, 9), []);
  primary.waiting = `elements = { ${app.port} expires 5s }`;
  assert.deepEqual([await toClose(7, 8, 9), await toClose(8, 9)], [[7, 8], []]);
});

Deno.test("idle sessions at the virtual IP are not closed early", async () => {
  const primary = new Primary();
  await primary.begin();
  primary.waiting = `elements = { ${app.port} expires 5s }`;
  primary.atVirtualIp = `0 0 [::ffff:192.0.2.100]:3306 [::ffff:${app.host}]:${app.port}\n`;
  assert.deepEqual([...await primary.pings.sessionsToClose(new Set([app.id]))], []);
});

Deno.test("without the privileges, the drain does not wait, and the reason is logged once", async () => {
  const primary = new Primary();
  primary.refusal = "Error: Operation not permitted";
  assert.deepEqual([await primary.begin(), await primary.begin()], [0, 0]);
  assert.equal(primary.messages.length, 1);
  assert.match(primary.messages.join(), /^info .*CAP_NET_ADMIN/);
});

Deno.test("a slow list of sessions neither blocks the drain nor adds rules after it", async () => {
  const primary = new Primary();
  const listed = Promise.withResolvers<void>();
  primary.listed = listed.promise;
  assert.equal(await primary.begin(), 500);
  await primary.pings.release();
  listed.resolve();
  await settle();
  assert.deepEqual(primary.commands, []);
});

Deno.test("a failed list of sessions does not fail the drain", async () => {
  const primary = new Primary();
  primary.listed = Promise.reject(new Error("too many connections"));
  assert.equal(await primary.begin(), 0);
  assert.match(primary.messages.join(), /too many connections/);
});

Deno.test("a host name gets the address of its connection, unless another has the same port", () => {
  const sessions = [
    { ...app, id: 1, host: "web1", port: 5001 },
    { ...app, id: 2, host: "web2", port: 5002 },
    { ...app, id: 3, host: "replica", port: 5002, isApplication: false },
    { ...app, id: 4, host: "192.0.2.4", port: 5001, isApplication: false },
  ];
  const peers = ["[::ffff:192.0.2.1]:5001", "192.0.2.2:5002", "192.0.2.3:5002", "192.0.2.4:5001"];
  const listing = peers.map((peer) => `0 0 192.0.2.9:3306 ${peer}\n`).join("");
  assert.deepEqual(clientsOf(sessions, listing), [{ ...sessions[0], host: "192.0.2.1" }]);
});

Deno.test("the length of an encrypted ping follows from the session's cipher and driver", () => {
  const lengthOf = (cipher: string, isJava = false) => {
    const { stdin = "" } = holdCommand(3306, [{ ...app, tls: { cipher, isJava } }]);
    return parseInt(/0x170303(\w+)/.exec(stdin)?.[1] ?? "0", 16);
  };
  assert.equal(lengthOf("TLS_AES_128_GCM_SHA256"), 22);
  assert.equal(lengthOf("TLS_AES_128_GCM_SHA256", true), 38);
  assert.equal(lengthOf("ECDHE-RSA-AES128-GCM-SHA256", true), 29);
  assert.equal(lengthOf("", true), 22);
  assert.equal(lengthOf("ECDHE-RSA-AES128-SHA256"), 0);
});
