/** Two clusters of one: tokens without TLS, late calls, many purged GTIDs and a restored upstream. */
import assert from "node:assert/strict";
import manifest from "../../../package.json" with { type: "json" };
import { sitePeers } from "../../../agent/features/cluster/sites/site_peers.ts";
import { call } from "../../../agent/features/cluster/sites/source.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { followArguments, standbyAccount, startSites, waitForLeader } from "../../lab/sites.ts";
import { expectCommand, insertRows, runSteps, shopSql, takeSnapshot } from "./steps.ts";

const promote = ["cluster", "promote"];
const follows = { output: /read-only standby of/ };
const purgedCount = Deno.env.get("XENON_PURGED") ?? "20000";

interface Setup {
  readonly east: Cluster;
  readonly west: Cluster;
  readonly follow: readonly string[];
}

Deno.test("a standby of another cluster", async (test) => {
  await using sites = await startSites({ size: 1 });
  const { east, west } = sites;
  await (await east.waitForPrimary()).sql(...shopSql);
  await runSteps(test, { east, west, follow: await followArguments(west, east) }, {
    "a node with TLS sends no token without it, unless a flag allows that": keepToken,
    "a demotion after its deadline has no effect": demoteLate,
    "--replace works after the upstream has lost transactions": replaceAfterLoss,
    "many purged GTIDs are recorded before the writes stop": switchWithPurged,
  });
});

async function keepToken({ west, follow }: Setup): Promise<void> {
  let requests = 0;
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, () => {
    requests++;
    return new Response(null, { status: 401 });
  });
  const plain = follow.slice(0, -2).with(2, `127.0.0.1:${server.addr.port}`);
  await expectCommand(west, plain, { code: 1, output: /--allow-cleartext/ });
  assert.equal(requests, 0);
  await expectCommand(west, [...plain, "--allow-cleartext"], { code: 1, output: /./ });
  assert.equal(requests, 1);
}

async function demoteLate({ east, follow: args }: Setup): Promise<void> {
  const old = await east.waitForPrimary();
  const [token, ca] = [-3, -1].map((at) => Deno.readTextFileSync(args.at(at) ?? "").trim());
  using peers = sitePeers(
    { version: manifest.version, config: { tls: { mode: "require" } } },
    JSON.stringify({ token, ca }),
  );
  const { ticket } = await call(peers, old.id, {
    method: "site.prepare",
    params: { cluster: "west" },
  });
  const follow = {
    ...standbyAccount,
    addresses: [old.id],
    transport: { mode: "REQUIRED", caFile: null } as const,
  };
  for (const late of [{ until: ticket.until - 20_000 }, { process: ticket.process + 1 }]) {
    const params = { cluster: "west", follow, ticket: { ...ticket, ...late } };
    await assert.rejects(
      call(peers, old.id, { method: "site.demote", params }),
      /nothing was changed/,
    );
  }
  assert.ok(await old.isWritable());
}

async function replaceAfterLoss({ east, west, follow }: Setup): Promise<void> {
  const source = await waitForLeader(east);
  const leader = await waitForLeader(west);
  await expectCommand(west, follow, follows);
  const restore = await takeSnapshot(source);
  await insertRows(source, 0);
  await source.startAgent();
  await assertSameData([source, leader]);
  await restore();
  await source.startAgent();
  const { cluster } = await source.waitForStatus(({ mysql }) => mysql.state === "ALIVE");
  await source.xenonOk(
    "cluster",
    "failover",
    "--to",
    source.id,
    "--allow-data-loss",
    `--cluster=${cluster}`,
  );
  await west.waitFor(() => leader.state().includes("the upstream lost"));
  await expectCommand(west, [...await followArguments(west, source.mysql), "--erase"], {
    code: 1,
    output: /--erase .*: use --replace/,
  });
  await expectCommand(west, [...follow, "--replace"], follows);
  await insertRows(source, 100, 40);
  await assertSameData([source, leader]);
  await expectCommand(west, ["cluster", "verify", "--upstream"], { output: /and the upstream/ });
}

async function switchWithPurged({ east, west }: Setup): Promise<void> {
  const old = await waitForLeader(east);
  const leader = await waitForLeader(west);
  await leader.sql(`SET GLOBAL gtid_purged = '+${crypto.randomUUID()}:1-${purgedCount}'`);
  await expectCommand(west, promote, { output: /has every transaction[^]*: equal/ });
  await insertRows(leader, 200);
  await assertSameData([leader, old]);
}
