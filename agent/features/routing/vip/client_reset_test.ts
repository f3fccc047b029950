import assert from "node:assert/strict";
import { FakeClock, settle } from "../../../../tests/fakes/clock.ts";
import { refusalMs } from "./client_reset_commands.ts";
import { FakeKernel } from "../../../../tests/fakes/kernel.ts";
import { ClientReset } from "./client_reset.ts";

const vip = { address: "192.0.2.9", prefix: 24, interface: "eth0:1", leaseMs: 2_000 };

function createStage() {
  const clock = new FakeClock();
  const kernel = new FakeKernel(clock, vip);
  const said: string[] = [];
  const log = { write: (_: string, message: string) => void said.push(message) };
  const moved = new ClientReset({ vip, clock, log, runCommand: kernel.run });
  return { clock, kernel, said, moved };
}

Deno.test("one reject rule is added for the interface when the address leaves", async () => {
  const { kernel, moved, said } = createStage();
  await Promise.all([moved.refuse(), moved.refuse()]);
  await moved.refuse();
  assert.equal(kernel.count("reject with tcp reset"), 1);
  assert.match(kernel.commands[0] ?? "", /iifname "eth0" ip daddr @gone/);
  assert.deepEqual(said, []);
});

Deno.test("traffic for other hosts behind the same interface is not rejected", async () => {
  const { kernel, moved } = createStage();
  const seen = { address: vip.address, prefix: 32, validSeconds: 2 };
  moved.found({ ...seen, interface: "br0", hardware: "02:00:00:00:00:07" });
  await moved.refuse();
  const rules = /iifname "br0" ether daddr 02:00:00:00:00:07 ip daddr @gone/g;
  assert.equal(kernel.commands[0]?.match(rules)?.length, 2);
});

Deno.test("a reject rule that would expire too soon is renewed", async () => {
  const { clock, kernel, moved } = createStage();
  await moved.refuse();
  await clock.advance(refusalMs / 2);
  await moved.refuse();
  assert.equal(kernel.count("reject"), 2);
});

Deno.test("the reject rule is removed before the address returns, only if it exists", async () => {
  const { clock, kernel, moved } = createStage();
  await moved.admit();
  assert.equal(kernel.commands.length, 0);
  await moved.begin();
  await moved.refuse();
  await moved.admit();
  assert.equal(kernel.count("nft delete table"), 2);
  await clock.advance(refusalMs);
  await moved.admit();
  await moved.end();
  assert.equal(kernel.count("nft delete table"), 2);
});

Deno.test("the table is removed when its last rule expires, or when the agent stops", async () => {
  const { clock, kernel, moved } = createStage();
  await moved.refuse("hold");
  await clock.advance(refusalMs / 2);
  await moved.refuse();
  await clock.advance(refusalMs - 1);
  assert.equal(kernel.count("nft delete table"), 0);
  await clock.advance(1);
  assert.equal(kernel.count("nft delete table"), 1);
  await moved.refuse();
  assert.match(kernel.commands.at(-1) ?? "", /add @held/);
  await moved.end();
  await clock.advance(refusalMs);
  assert.equal(kernel.count("nft delete table"), 2);
});

Deno.test("a missing nft causes one warning that names the package", async () => {
  const { clock, kernel, moved, said } = createStage();
  kernel.missing.add("nft");
  await moved.begin();
  await clock.advance(refusalMs);
  await moved.refuse();
  assert.equal(said.length, 1);
  assert.match(said[0] ?? "", /wait a second longer: .*install the package nftables$/);
});

Deno.test("existing connections are reset after new ones are rejected", async () => {
  const { kernel, moved } = createStage();
  await moved.dismiss(0);
  const [first, second = ""] = kernel.commands;
  assert.match(first ?? "", /reject with tcp reset/);
  assert.match(second, /^ss .* --kill state established .* src 192\.0\.2\.9$/);
});

Deno.test("a removal of the reject rule that timed out is repeated with the next renewal", async () => {
  const { clock, kernel } = createStage();
  const ends = [{ how: "timeout", afterMs: 500, forced: true } as const];
  const moved = new ClientReset({
    vip,
    clock,
    log: { write() {} },
    runCommand: async (command, options) => {
      const result = await kernel.run(command, options);
      return { ...result, ended: ends.shift() ?? result.ended };
    },
  });
  await moved.begin();
  for (let renewals = 0; renewals < 3; renewals++) {
    moved.renewed();
    await settle();
  }
  assert.equal(kernel.count("nft delete table"), 2);
});

Deno.test("held clients are taken once, also after the rule was removed", async () => {
  const { clock, kernel } = createStage();
  const stdoutTail = "type ipv4_addr . inet_service . inet_service\n" +
    "elements = { 192.0.2.5 . 44214 . 3306 expires 600ms,\n fd00::5 . 34572 . 33060 expires 4ms }";
  const moved = new ClientReset({
    vip,
    clock,
    log: { write() {} },
    runCommand: async (command, options) => ({ ...await kernel.run(command, options), stdoutTail }),
  });
  const held = [["192.0.2.5", 44214, 3306], ["fd00::5", 34572, 33060]];
  await moved.refuse("hold");
  const woken = async () => {
    const all: unknown[] = [];
    await moved.wakeHeld((clients) => Promise.resolve(void all.push(...clients)));
    return all;
  };
  assert.deepEqual([await woken(), await woken()], [held, []]);
  await moved.refuse("reject");
  assert.deepEqual(await woken(), []);
  await moved.refuse("hold");
  await moved.admit();
  assert.deepEqual(await woken(), held);
  assert.match(kernel.commands.slice(-2).join(), /list set.*delete table/);
});

Deno.test("clients that were listed in advance are woken before nft runs again", async () => {
  const { clock, kernel } = createStage();
  const ports = [44214];
  const moved = new ClientReset({
    vip,
    clock,
    log: { write() {} },
    runCommand: async (command, options) => {
      const elements = ports.map((port) => `192.0.2.5 . ${port} . 3306 expires 600ms`).join(", ");
      return { ...await kernel.run(command, options), stdoutTail: `elements = { ${elements} }` };
    },
  });
  await moved.refuse("hold");
  moved.listHeld();
  moved.listHeld();
  await settle();
  ports.push(44215);
  const wakes: unknown[] = [];
  await moved.wakeHeld((clients) => {
    wakes.push({ lists: kernel.count("nft --numeric list"), ports: clients.map((one) => one[1]) });
    return Promise.resolve();
  });
  assert.deepEqual(wakes, [{ lists: 1, ports: [44214] }, { lists: 2, ports: [44215] }]);
});

Deno.test("an nft without dynamic sets still rejects and holds connections", async () => {
  const { clock, kernel } = createStage();
  const loaded: string[] = [];
  const moved = new ClientReset({
    vip,
    clock,
    log: { write: (_, message) => assert.fail(message) },
    runCommand: async (command, options) => {
      const result = await kernel.run(command, options);
      const script = String(options.stdin);
      if (script.includes("dynamic")) return { ...result, ended: { how: "exit", code: 1 } };
      loaded.push(/== syn (\w+)/.exec(script)?.[1] ?? "");
      return result;
    },
  });
  await moved.refuse("hold");
  await moved.refuse("reject");
  assert.deepEqual(loaded, ["drop", "reject"]);
});
