/** `cluster set`, the offer of `join`, `mysql rotate` and host names, against fake agents. */
import assert from "node:assert/strict";
import { memberNamed } from "../../procedures/members.ts";
import { createFakeCluster, guideNodes, statusOf } from "../../tests/fakes/cluster.ts";
import { contextOf, expectRefusals, runLine } from "../../tests/fakes/commands.ts";
import { offerVariables } from "../join/variables.ts";
import type { Setup } from "../ports.ts";

const [first = "", second = "", leader = ""] = guideNodes;

/** A node without an entry is down. */
function clusterOf(members: Record<string, object>) {
  const cluster = createFakeCluster(Object.fromEntries(
    Object.entries(members).map(([id, own]) => {
      const answer = { variables: {}, revision: 0, running: {}, pending: [], problems: {}, ...own };
      const answers = {
        "variables.read": answer,
        "variables.write": answer,
        "variables.check": {},
        "password.step": own,
      };
      return [id, { kind: "up", status: statusOf(id), answers }];
    }),
  ));
  const { env, services } = contextOf(cluster);
  const openSetup = () =>
    Promise.resolve({ interactive: false, newSecret: () => "0".repeat(64) } as Setup);
  const sent = (name: string, key: string) =>
    cluster.calls.filter(({ method }) => method === name).map(({ params }) => params[key]);
  return { context: { env, services: { ...services, openSetup } }, sent };
}

Deno.test("cluster set extends the newest list, and needs a majority", async () => {
  await expectRefusals({
    "cluster set a": /NAME=VALUE/,
    "cluster set --reset a=1": /without values/,
  });
  const two = clusterOf({ [first]: { variables: { a: "1" }, revision: 5 }, [leader]: {} });
  assert.equal((await runLine("cluster set b=2", two.context)).code, 0);
  assert.deepEqual(two.sent("variables.write", "variables")[1], { a: "1", b: "2" });
  const one = clusterOf({ [leader]: {} });
  assert.match((await runLine("cluster set b=2", one.context)).stderr, /majority/);
  assert.deepEqual(one.sent("variables.write", "variables"), []);
});

Deno.test("cluster set undoes a value on the replicas if the primary has not kept it", async () => {
  const stored = { variables: { a: "1" }, revision: 5 };
  const retrying = { ...stored, problems: { a: "a new login failed", b: "so did another" } };
  const failing = { ...retrying, undone: ["a", "b"] };
  const run = async (line: string, members: Record<string, object>) => {
    const all = { [first]: stored, [second]: stored, [leader]: stored, ...members };
    const { context, sent } = clusterOf(all);
    const { code, stderr } = await runLine(line, context);
    assert.equal(code, 1);
    return { stderr, writes: (key: string) => sent("variables.write", key) };
  };
  const { stderr, writes } = await run("cluster set a=2 b=2 c=2", { [leader]: failing });
  assert.deepEqual(writes("variables").slice(3), Array(3).fill({ a: "1", c: "2" }));
  assert.equal(writes("previous")[3], writes("revision")[0]);
  assert.equal(writes("revision")[3], Number(writes("revision")[0]) + 1);
  assert.match(stderr, /a new login failed[^]*primary did not keep a, b/);
  assert.match(stderr, /Not restored yet/);
  const transient = await run("cluster set a=2", { [leader]: retrying });
  assert.equal(transient.writes("variables").length, 3, "the primary tries the value again");
  const replica = await run("cluster set a=2", { [first]: failing });
  assert.equal(replica.writes("variables").length, 3, "a replica's failure is only reported");
  const repeated = await run("cluster set a=1", { [leader]: failing });
  assert.equal(repeated.writes("variables").length, 3, "the list has not changed");
});

Deno.test("a dry run asks for the current values, and shows a member that differs", async () => {
  const has = (a: string) => ({ running: { a } });
  const { context, sent } = clusterOf({
    [first]: has("7"),
    [second]: has("1"),
    [leader]: has("1"),
  });
  const { stdout } = await runLine("cluster set a=2 --dry-run", context);
  assert.deepEqual(sent("variables.read", "names"), Array(3).fill(["a"]));
  assert.match(stdout, new RegExp(`${first} [ |]*7 `));
  assert.match(stdout, new RegExp(`${second}, ${leader} [ |]*1 `));
});

Deno.test("join --yes takes the primary's variables unless an existing member would change", async () => {
  const zone = (time_zone: string) => ({ running: { time_zone } });
  for (
    const [yes, existing, writes] of [[true, "UTC", 3], [false, "UTC", 0], [
      true,
      "CET",
      0,
    ]] as const
  ) {
    const { context, sent } = clusterOf({
      [first]: zone("SYSTEM"),
      [second]: zone(existing),
      [leader]: zone("UTC"),
    });
    assert.equal(await offerVariables(context, { joined: [first], yes }), writes > 0);
    assert.deepEqual(
      sent("variables.write", "variables"),
      Array(writes).fill({ time_zone: "UTC" }),
    );
  }
});

Deno.test("join warns of a lower max_connections, and leaves it unchanged", async () => {
  const limit = (max_connections: string) => ({ running: { max_connections } });
  const { context, sent } = clusterOf({
    [first]: limit("151"),
    [second]: limit("9000"),
    [leader]: limit("5000"),
  });
  const lines: string[] = [];
  const env = { ...context.env, report: (line: string) => void lines.push(line) };
  const request = { joined: [first, second], yes: true };
  assert.equal(await offerVariables({ ...context, env }, request), false);
  assert.equal(lines.length, 1);
  assert.match(lines.join(), /max_connections is 151 .*"xenon cluster set max_connections=5000"/);
  assert.deepEqual(sent("variables.read", "names"), Array(3).fill(["max_connections"]));
  assert.deepEqual(sent("variables.write", "variables"), []);
});

Deno.test("mysql rotate changes nothing without a password", async () => {
  const own = { login: { accounts: "root (auth_socket)", hasPassword: false } };
  const members = { [first]: own, [second]: own, [leader]: own };
  const { context, sent } = clusterOf(members);
  assert.match((await runLine("mysql rotate admin", context)).stdout, /has no password/);
  assert.deepEqual(sent("password.step", "step"), ["check", "check", "check"]);
});

Deno.test("a host name finds its member, also one that is down", () => {
  const names = { cluster: "", host: "db1.example.com", members: { [second]: "db10" } };
  const failed = { kind: "timeout", message: "" } as const;
  const nodes = [{ id: first, ok: statusOf(first, { names }) }, { id: second, failed }];
  const typed = ["DB1:8801", "db1.example.com:8801", "db10:8801", "db:8801", "db1:9"];
  assert.deepEqual(typed.map((one) => memberNamed(one, { nodes })), [
    first,
    first,
    second,
    "db:8801",
    "db1:9",
  ]);
});
