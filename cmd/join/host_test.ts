import assert from "node:assert/strict";
import { checkNewServer, needsRestart, prepareHost } from "../../procedures/join/host.ts";
import type { HostFacts, OptionFiles } from "../../agent/diagnosis/checks/host_facts.ts";
import { stopHookPath } from "../../agent/diagnosis/checks/stop_hook.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { createFakeCluster } from "../../tests/fakes/cluster.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";
import { hostWith, loginWith, placeWith, serverWith } from "../../tests/fakes/host_facts.ts";
import { fakeReplication } from "../../tests/fakes/replication.ts";
import type { Doctor } from "../ports.ts";
import { type HostContext, hostPorts } from "./host.ts";

/** Returns all that `prepareHost` prints on a fake host, including its error. */
async function prepare(facts: HostFacts, { hasData = false, takenIds = [] as number[] } = {}) {
  const lines: string[] = [];
  const doctor: Doctor = {
    readHost: () => Promise.resolve({ ...facts, service: null }),
    replication: () => Promise.resolve(fakeReplication(1, { hasData })),
    writeOptions: () => Promise.resolve(),
    execute: () => Promise.resolve(),
    planFix(path, unit) {
      if (unit === null) return Promise.resolve(null);
      const apply = () => {
        const commands = [`xenon --config ${path} mysql prestop`];
        facts = { ...facts, stopHook: { unit, commands } };
        return Promise.resolve([]);
      };
      return Promise.resolve({ paths: [stopHookPath(unit)], warnings: [], apply });
    },
  };
  const host = {
    env: createFakeEnvironment({ report: (line) => lines.push(line) }),
    found: { path: "/etc/xenon/xenon.toml" },
    settings: facts.config,
    cluster: createFakeCluster({}),
    services: {
      openDoctor: () => Promise.resolve(doctor),
      checkFiles: () => Promise.resolve({ problems: [], warnings: [] }),
    },
  } as unknown as HostContext;
  await prepareHost(hostPorts(host), { takenIds }).catch((error) => {
    if (!(error instanceof Refusal)) throw error;
    lines.push(...error.details, error.message);
  });
  return lines.join("\n");
}

function withServerId1(options: Partial<OptionFiles>): HostFacts {
  const server = serverWith({ serverId: 1 }, { variables: new Map([["server_id", "1"]]) });
  const written = new Map([["server-id", "1"]]);
  return hostWith({ login: loginWith(server, placeWith({ written, ...options })) });
}

Deno.test("without !includedir, the first host keeps server_id 1, and the next gets the line to set", async () => {
  const facts = withServerId1({ ownFile: null });
  assert.equal(await prepare(facts), "");
  assert.match(
    await prepare(facts, { takenIds: [1] }),
    /^- server_id is 1.*"server_id = \d+" in \/etc\/mysql\/my\.cnf.*\nThis host is not ready/,
  );
});

Deno.test("a server_id that is still taken after the fix is an error", async () => {
  assert.match(await prepare(withServerId1({}), { takenIds: [1] }), /^Writing 1 .*not ready/s);
  const persisted = withServerId1({ persisted: new Set(["server_id"]) });
  assert.match(await prepare(persisted, { takenIds: [1] }), /SET PERSIST_ONLY server_id/);
});

Deno.test("MySQL is restarted only if that changes a setting", () => {
  const restarts = (facts: HostFacts) => needsRestart(facts, checkNewServer(facts, [1]));
  assert.ok(restarts(withServerId1({})));
  assert.ok(restarts(withServerId1({ ownFile: null, written: new Map([["server-id", "7"]]) })));
  assert.ok(!restarts(withServerId1({ ownFile: null })));
});

Deno.test("nothing is changed for a restart after which the agent could not start", async () => {
  const output = await prepare({ ...withServerId1({}), port: "foreign" }, { takenIds: [1] });
  assert.match(output, /^- \S+ is not an address of this host.*\nThis host is not ready[^\n]*$/);
});

Deno.test("a stop hook that was just installed is not reported as missing", async () => {
  for (const hasData of [false, true]) {
    const facts = hostWith({ stopHook: { unit: "mysql.service", commands: [] } });
    assert.match(await prepare(facts, { hasData }), /xenon-switchover\.conf$/);
  }
});

Deno.test("a supervisor is named before the host joins", async () => {
  const supervisors = [{ name: "mysqld_safe", pid: 7, remedy: "end it", isCertain: true }];
  const output = await prepare(hostWith({ supervisors }), { hasData: true });
  assert.match(output, /^Warning: mysqld_safe \(pid 7\).*once this host is a member, end it$/);
});
