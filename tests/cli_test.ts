/** Commands with their real files and sockets, in this process and with the time frozen. */
import assert from "node:assert/strict";
import type { Services } from "../cmd/ports.ts";
import { openCluster } from "../cmd/host/cluster.ts";
import { createEnvironment } from "../cmd/host/environment.ts";
import { run } from "../cmd/program.ts";
import { secretText, withAgents, writeSecret } from "./fakes/agents.ts";
import { FrozenTime, until } from "./fakes/frozen_time.ts";

/** The commands under test use no other program. */
const services = { openCluster: (found) => openCluster(found, env.version) } as Services;
const env = { ...createEnvironment("1.0.0"), color: false, columns: null, env: () => undefined };

async function xenon(words: readonly string[], workingDirectory = "/") {
  using _time = new FrozenTime();
  return await run(words, { env: { ...env, workingDirectory }, services });
}

Deno.test("xenon cluster status prints the table of three agents and exits with 0", async () => {
  await withAgents(async ({ members, config }) => {
    const { code, stdout, stderr } = await xenon(["cluster", "status", "--config", config]);
    assert.deepEqual([code, stderr], [0, ""]);
    assert.match(stdout, /\(3 rows\)\n.*3\/3 voters healthy/);
    for (const member of members) assert.ok(stdout.includes(`\n${member}: `), stdout);
  });
});

Deno.test("xenon cluster status does not hang on a host that accepts and never answers", async () => {
  await withAgents(async ({ members, config, freeze }) => {
    const [, second = ""] = members;
    await freeze(second);
    using time = new FrozenTime();
    const words = ["cluster", "status", "--config", config, "--timeout", "0.5"];
    const answered = new Set<string>();
    const observed: Services["openCluster"] = async (found) => {
      const cluster = await services.openCluster(found);
      return {
        ...cluster,
        call: (id, ...call) => cluster.call(id, ...call).finally(() => answered.add(id)),
      };
    };
    const outcome = run(words, { env, services: { ...services, openCluster: observed } });
    await until(() => answered.size === 2);
    await time.advance(500);
    const { code, stdout } = await outcome;
    assert.equal(code, 3);
    assert.match(stdout, /\| UNKNOW /);
    assert.match(stdout, new RegExp(`\n${second}: no status: .*did not answer within 500 ms\n`));
  });
});

Deno.test("every command reports a member with a different secret", async () => {
  const secrets = [secretText, "the secret of another cluster", secretText];
  await withAgents(async ({ members, config }) => {
    const [, other = ""] = members;
    const reason =
      `Node ${other} did not prove that it knows the cluster secret: its rpc.secret-file ` +
      "differs, or another program uses the port; copy this host's file (by default " +
      "/etc/xenon/secret) there, and restart that agent";
    const status = await xenon(["cluster", "status", "--config", config]);
    assert.equal(status.code, 3);
    assert.ok(status.stdout.includes(`\n${other}: no status: ${reason}\n`), status.stdout);
    const log = await xenon(["cluster", "log", "--config", config]);
    assert.equal(log.code, 3);
    assert.ok(log.stderr.includes(`xenon: ${other}: no lines: ${reason}\n`), log.stderr);
    for (const kind of ["gtid", "mysql", "raft", "xenon"]) {
      assert.equal((await xenon(["cluster", kind, "--config", config])).code, 3, kind);
    }
    assert.ok(!`${status.stdout}${log.stderr}`.includes("another cluster"));
  }, { secrets });
});

Deno.test("every command reports in one line that its secret differs from the agent's", async () => {
  await withAgents(async ({ config, directory }) => {
    await writeSecret(`${directory}/secret`, "quite another secret");
    const lines = ["ping", "cluster gtid", "cluster log", "cluster add 127.0.0.1:9", "raft status"];
    for (const line of [...lines, "mysql status", "raft trytoleader", "version --all"]) {
      const { code, stdout, stderr } = await xenon([...line.split(" "), "--config", config]);
      assert.deepEqual([code, stdout], [1, ""], line);
      assert.match(
        stderr,
        /^xenon: .* did not prove that it knows the cluster secret: .*\n$/,
        `${line}: ${stderr}`,
      );
      assert.match(stderr, /; next: .*\n$/, line);
    }
  });
});

Deno.test("xenon shows in one line that its secret is not the agents'", async () => {
  await withAgents(async ({ config, directory }) => {
    await writeSecret(`${directory}/secret`, "quite another secret");
    const { code, stdout, stderr } = await xenon(["raft", "nodes", "--config", config]);
    assert.deepEqual([code, stdout], [1, ""]);
    assert.match(stderr, /^xenon: The agent at .* refused the request: .*\n$/);
    assert.ok(!stderr.includes("another secret"), "a secret is never printed");
  });
});

Deno.test("xenon raft trytoleader shows the agent's own reason for a refusal", async () => {
  await withAgents(async ({ config }) => {
    const { code, stderr } = await xenon(["raft", "trytoleader", "--config", config]);
    assert.equal(code, 1);
    assert.match(stderr, /Cannot make this node the primary: .*not today/);
  });
});

Deno.test("xenon finds its config through config.path in the working directory", async () => {
  await withAgents(async ({ members, config, directory }) => {
    await Deno.writeTextFile(`${directory}/config.path`, `${config}\n`);
    const { code, stdout } = await xenon(["raft", "status"], directory);
    assert.equal(code, 0);
    assert.deepEqual(JSON.parse(stdout).nodes, members);
  });
});
