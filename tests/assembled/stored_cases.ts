/** Today's agents start on the state directories of earlier releases, with all members at once. */
import assert from "node:assert/strict";
import { parse, stringify } from "smol-toml";
import { joinPaths, signJoinRequest } from "../../agent/operations/join/exchange.ts";
import { tokenPrefix } from "../../agent/schemas/auth.ts";
import { decodeState, encodeState } from "../../agent/state/codec.ts";
import { pause } from "../../lib/real_clock.ts";
import { send } from "../fakes/hosts/http.ts";
import { withFakeHosts } from "../fakes/hosts/runtime.ts";
import { copyStored, storedText } from "../fixtures/stored_hosts.ts";
import { AssembledCluster } from "./cluster.ts";
import type { Layout } from "./layouts.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

/** `prepare` runs for each member before its agent starts. The test begins with a healthy cluster. */
function storedTest(
  release: string,
  layout: Layout,
  name: string,
  test: (cluster: AssembledCluster) => Promise<void>,
  prepare: (member: Member) => unknown = () => {},
): void {
  Deno.test(`state of ${release}: ${name}`, () =>
    withFakeHosts(async (network) => {
      const cluster = new AssembledCluster(network, layout);
      const { members, servers } = cluster;
      const states = members.map(({ number }) =>
        JSON.parse(storedText(`${release}/db${number}/state.json`)).payload.durable
      );
      const gtids = states.flatMap(({ promised, committed = "" }) => [promised, committed]).join();
      try {
        for (const member of members) {
          copyStored(`${release}/db${member.number}`, member.stateDirectory);
          prepare(member);
        }
        for (const member of servers) startServer(member, states[member.number - 1].origin, gtids);
        await Promise.all(members.map((member) => member.startAgent()));
        const status = await (await cluster.healthy()).status();
        assert.equal(status?.cluster, states[0].membership.cluster);
        assert.ok(status && status.term > Math.max(...states.map(({ term }) => term)));
        await test(cluster);
        await cluster.assertRecovered();
      } finally {
        for (const { host } of members) host.killAll();
      }
    }));
}

/** The fake takes the place of the recorded server: it gets its UUID, and the cluster's GTIDs. */
function startServer({ mysql }: Member, uuid: string, gtids: string): void {
  const { storage } = mysql;
  Object.assign(storage, { uuid });
  Deno.writeTextFileSync(`${storage.directory}/auto.cnf`, `[auto]\nserver-uuid=${uuid}\n`);
  for (const [, source, last] of gtids.matchAll(/([\da-f-]{36}):(?:1-)?(\d+)/g)) {
    for (let number = 1; number <= Number(last); number++) {
      const gtid = `${source}:${number}`;
      if (!storage.has(gtid)) storage.append({ gtid, serverId: 100, sql: "" });
    }
  }
  mysql.start();
}

async function request({ id }: Member, path: string, headers: Record<string, string>, body = "") {
  const answer = await send(new URL(path, `http://${id}`), {
    method: body === "" ? "GET" : "POST",
    headers,
    body: new TextEncoder().encode(body),
    signal: AbortSignal.timeout(5_000),
  });
  return { status: answer.status, text: await new Response(answer.body).text() };
}

/** The file of `init`, with this host's paths. A fake host has no virtual IP. */
function useFirstConfig(member: Member): void {
  const { vip: _, ...written } = parse(storedText("0.1.0/init.toml"));
  const { server, mysql, rpc, log } = parse(Deno.readTextFileSync(member.configPath));
  member.writeFile("xenon.toml", stringify({ ...written, server, mysql, rpc, log }));
  member.editConfig({ "raft.meta-datadir": member.stateDirectory });
}

/** Points the journal to the data directory of this host. */
function relocateRebuild({ stateDirectory, mysql: { storage } }: Member): void {
  const path = `${stateDirectory}/job-1.json`;
  const journal = decodeState(Deno.readTextFileSync(path));
  assert.equal(journal.kind, "intact");
  const text = JSON.stringify(journal.payload)
    .replaceAll(/\/tmp\/xenon-\w+\/mysql2\/data/g, storage.directory);
  Deno.writeTextFileSync(path, encodeState(JSON.parse(text)));
  Deno.mkdirSync(`${storage.directory}/.xenon-old-1`);
}

storedTest("0.1.0", "3", "with its configuration, and a rebuild to finish", async ({ replica }) => {
  const state = async () => (await replica.json("jobs list")).jobs[0].state;
  await waitFor(async () => await state() !== "running", "the rebuild does not end");
  assert.equal(await state(), "done", await replica.xenon("jobs list"));
  assert.throws(() => Deno.statSync(`${replica.mysql.storage.directory}/.xenon-old-1`));
  const saved = "saved-job-1/extra.sql";
  assert.equal(
    Deno.readTextFileSync(`${replica.stateDirectory}/${saved}`),
    storedText(`0.1.0/db2/${saved}`),
  );
}, (member) => {
  useFirstConfig(member);
  if (member.number === 2) relocateRebuild(member);
});

const postedTerms = new Set<number>();

storedTest("0.2.0", "3", "the history, a rewind and webhook deliveries", async ({ primary }) => {
  const { changes } = await primary.json("history");
  const failover = changes.find(({ term }: { term: number }) => term === 2);
  assert.deepEqual([failover.leader, failover.before], ["192.0.2.2:8801", "192.0.2.1:8801"]);
  assert.match(await primary.xenon("history show 2"), /Cause: MySQL on db1 was down/);
  assert.match(await primary.xenon("mysql rewound"), /ab0cae3e-[\da-f-]+:13/);
  await pause(30_000);
  assert.deepEqual([...postedTerms], [(await primary.status())?.term], "Nothing is sent again");
}, (member) => {
  member.editConfig({ "webhooks.urls": "http://127.0.0.1:8899/hook" });
  // The fake runtime restores `fetch`.
  globalThis.fetch = (_url, init) => {
    postedTerms.add(JSON.parse(String((init as RequestInit).body)).term);
    return Promise.resolve(new Response());
  };
});

storedTest("0.3.0", "2", "tokens and the audit log", async ({ primary, members }) => {
  const audit = await primary.xenon("audit -o tsv");
  assert.match(audit, /token deployment\t.*POST \/api\/v1\/pause/);
  assert.match(audit, /token former\t.*revoked token/);
  const issued = JSON.parse(storedText("0.3.0/issued.json"));
  for (const member of members) {
    const whoami = async (name: string) => {
      const authorization = `Bearer ${tokenPrefix}${issued[name]}`;
      const { status, text } = await request(member, "/api/v1/whoami", { authorization });
      return status === 200 ? JSON.parse(text).role : status;
    };
    assert.equal(await whoami("deployment"), "operator");
    assert.equal(await whoami("monitoring"), "viewer");
    assert.equal(await whoami("former"), 401);
  }
}, (member) => member.editConfig({ "tls.mode": "off" }));

storedTest("0.4.0", "2", "a join token and a verification", async ({ primary }) => {
  assert.match(await primary.xenon("jobs list -o tsv"), /^1\tverify\tdone/m);
  // Only the right token learns that it has expired.
  const publicKey = "04".padEnd(130, "0");
  const signature = signJoinRequest("aa78656fe7bd81eae2b4baa769963c9b", publicKey);
  const body = JSON.stringify({ node: "192.0.2.8:8801", publicKey, signature });
  const headers = { "content-type": "application/json" };
  assert.match((await request(primary, joinPaths.redeem, headers, body)).text, /has expired/);
}, (member) => member.writeFile("secret", storedText("0.4.0/secret")));

storedTest("0.8.0", "2+witness", "the lowered wait count is raised again", async (cluster) => {
  const primary = await cluster.writable();
  await primary.waitForStatus(({ reduced }) => !reduced);
  assert.equal(await primary.waitCount(), 1);
}, (member) => member.editConfig({ "raft.min-acknowledgements": 0 }));
