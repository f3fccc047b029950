import assert from "node:assert/strict";
import type { HostFacts } from "../../agent/diagnosis/checks/host_facts.ts";
import { createFakeCluster } from "../../tests/fakes/cluster.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";
import {
  confiningProfile,
  hostWith,
  loginWith,
  ownFile,
  placeWith,
  serverWith,
} from "../../tests/fakes/host_facts.ts";
import { CommandError } from "../exit.ts";
import type { Doctor, Services, Setup } from "../ports.ts";
import { run } from "../program.ts";

const config = '[server]\nendpoint = "10.0.0.1:8801"\n[rpc]\nsecret-file = "/s"\n' +
  '[replication]\npasswd = "p"\n';

interface Host {
  readonly sight?: HostFacts;
  /** The answer to the confirmation; without it there is no terminal. */
  readonly answer?: string;
  /** Null for a host without a configuration. */
  readonly config?: string | null;
  readonly installAppArmorRule?: NonNullable<Doctor["installAppArmorRule"]>;
  /** Replaces operations of the fake, for example to make them fail. */
  readonly port?: Partial<Doctor>;
}

/** Runs doctor on a fake host, and records its output and changes. */
async function doctor(words: string, host: Host = {}) {
  const { sight = hostWith(), answer, config: text = config } = host;
  const written: Record<string, string> = {};
  const told: string[] = [];
  const said: string[] = [];
  const seen: string[] = [];
  const hooked: string[] = [];
  const port: Doctor = {
    readHost: ({ server }) => {
      seen.push(server.id);
      return Promise.resolve(sight);
    },
    writeOptions: (path, options) => {
      written[path] = options;
      return Promise.resolve();
    },
    planFix: (_configPath, hookUnit) => {
      if (hookUnit !== null) hooked.push(hookUnit);
      return Promise.resolve(null);
    },
    ...host.installAppArmorRule && { installAppArmorRule: host.installAppArmorRule },
    execute: (_config, statements) => {
      told.push(...statements);
      return Promise.resolve();
    },
    ...host.port,
  };
  const setup: Partial<Setup> = {
    interactive: answer !== undefined,
    ask: () => Promise.resolve(answer ?? ""),
    findServer: () => Promise.resolve(null),
    addresses: () => Promise.resolve(sight.addresses),
  };
  const services = {
    openDoctor: () => Promise.resolve(port),
    // Its agent does not run yet.
    openCluster: () => Promise.resolve(createFakeCluster({})),
    openSetup: () => Promise.resolve(setup),
    checkFiles: () => Promise.resolve({ problems: [], warnings: [] }),
  } as unknown as Services;
  const env = createFakeEnvironment({
    readText: (path) => Promise.resolve(path.endsWith(".toml") && text !== null ? text : undefined),
    report: (line) => said.push(line),
  });
  const typed = ["doctor", ...words.split(" ").filter((word) => word !== "")];
  return { written, told, said, seen, hooked, ...await run(typed, { env, services }) };
}

const loose = {
  syncBinlog: 1,
  flushLogAtTrxCommit: 2,
  relayLogRecovery: true,
  syncRelayLog: 10_000,
};
const durability = { ...loose, skipReplicaStart: true };
const wrong = hostWith({ login: loginWith(serverWith({ durability })) });

Deno.test("xenon doctor prints one line if all checks pass", async () => {
  const { code, stdout, stderr } = await doctor("");
  assert.deepEqual([code, stderr], [0, ""]);
  assert.match(stdout, /^No problems found: \d+ checks passed\n$/);
  assert.match((await doctor("-v")).stdout, /\nGood\n(?:.*\n)* {2}gtid_mode is set correctly\n/);
});

Deno.test("xenon doctor exits with 1 for warnings, and with 0 for notes", async () => {
  const { code, stdout } = await doctor("", { sight: wrong });
  assert.equal(code, 1);
  assert.match(stdout, /^2 warnings; \d+ checks passed\n\nWarnings\n/);
  assert.match(stdout, /\n {4}run in MySQL: SET PERSIST innodb_flush_log_at_trx_commit = 1\n/);
  assert.match(stdout, /after a MySQL restart: systemctl restart mysql\n$/);
  const noted = await doctor("", { sight: hostWith({ clockSynchronized: false }) });
  assert.deepEqual([noted.code, /^1 note; /.test(noted.stdout)], [0, true]);
});

Deno.test("xenon doctor -o json has stable names", async () => {
  const { findings, good, checks } = JSON.parse(
    (await doctor("-o json", { sight: wrong })).stdout,
  );
  assert.equal(good, false);
  assert.ok(checks.length > 20);
  assert.deepEqual(Object.keys(findings[0]), [
    ...["node", "severity", "name", "about", "sentence", "fix", "restart"],
  ]);
  assert.deepEqual(findings.map(({ about }: { about: string }) => about), [
    "innodb_flush_log_at_trx_commit",
    "relay_log_recovery",
  ]);
});

Deno.test("xenon doctor --fix lists its changes, and applies them only after confirmation", async () => {
  const no = await doctor("--fix", { sight: wrong, answer: "no" });
  assert.deepEqual([no.code, no.written, no.told], [1, {}, []]);
  assert.match(no.stderr, /Nothing was changed/);
  const nobody = await doctor("--fix", { sight: wrong });
  assert.deepEqual([nobody.code, nobody.written], [1, {}]);
  assert.match(nobody.stderr, /without a terminal; next: pass --yes/);
  for (const [words, answer] of [["--fix", "yes"], ["--fix --yes", undefined]] as const) {
    const host = answer === undefined ? { sight: wrong } : { sight: wrong, answer };
    const { written, told, said } = await doctor(words, host);
    assert.match(written[ownFile] ?? "", /\[mysqld\]\nrelay_log_recovery = OFF\n$/);
    assert.deepEqual(told, ["SET PERSIST innodb_flush_log_at_trx_commit = 1"]);
    assert.deepEqual(said, [
      `New in ${ownFile}, for the next start of MySQL:`,
      "  relay_log_recovery = OFF",
      "Statements for the running MySQL:",
      "  SET PERSIST innodb_flush_log_at_trx_commit = 1",
    ]);
  }
});

Deno.test("xenon doctor --fix writes nothing if only a restart is left", async () => {
  const written = new Map([["relay-log-recovery", "OFF"]]);
  const server = serverWith({ durability: { ...durability, flushLogAtTrxCommit: 1 } });
  const sight = hostWith({ login: loginWith(server, placeWith({ written })) });
  const again = await doctor("--fix --yes", { sight });
  assert.deepEqual([again.written, again.told, again.said], [{}, [], []]);
  assert.match(again.stdout, /the option file is already correct: restart MySQL/);
});

Deno.test("xenon doctor checks a host that has no configuration yet", async () => {
  const { code, stdout, seen } = await doctor("", { config: null });
  assert.equal(code, 1);
  assert.match(stdout, /no configuration was found.*\n.*--config FILE; otherwise run xenon init\n/);
  assert.deepEqual(seen, ["10.0.0.1:8801"]);
});

Deno.test("xenon doctor names the line of a wrong configuration, and stops there", async () => {
  const { code, stdout, seen } = await doctor("", { config: `${config}[raft]\nwitnes = true\n` });
  assert.equal(code, 1);
  assert.match(stdout, /xenon\.toml:8:1 raft\.witnes: Unknown key, did you mean witness/);
  assert.deepEqual(seen, []);
});

Deno.test("xenon doctor --fix installs the AppArmor rule as root, and otherwise prints the commands", async () => {
  const sight = hostWith({ appArmor: confiningProfile });
  const installed: string[] = [];
  const installAppArmorRule = ({ localFile }: { localFile: string }) =>
    Promise.resolve(void installed.push(localFile));
  await doctor("--fix", { sight, installAppArmorRule, answer: "no" });
  assert.equal(installed.length, 0);
  const { said } = await doctor("--fix --yes", { sight, installAppArmorRule });
  assert.deepEqual(installed, [confiningProfile.localFile]);
  assert.match(said.join("\n"), /^New in \/etc\/apparmor.d\/local\/.*\n.* rwk,$/);

  const ordinary = await doctor("--fix --yes", { sight });
  assert.deepEqual([ordinary.code, ordinary.said], [1, []]);
  assert.match(ordinary.stdout, /as root, run: printf .* && apparmor_parser -r /);
});

Deno.test("an AppArmor profile that cannot be reloaded stops no other fix", async () => {
  const { code, said, told } = await doctor("--fix --yes", {
    sight: { ...wrong, appArmor: confiningProfile },
    installAppArmorRule: () => Promise.reject(new Error("syntax error")),
  });
  assert.deepEqual([code, told.length], [1, 1]);
  assert.match(said.at(-1) ?? "", /cannot install the AppArmor rule: syntax error/);
});

Deno.test("xenon doctor --fix installs the stop hook as root, and otherwise makes the other changes", async () => {
  const fix = (lacksRoot: boolean) =>
    doctor("--fix --yes", {
      sight: { ...wrong, stopHook: { unit: "mysql.service", commands: [], lacksRoot } },
    });
  assert.deepEqual((await fix(false)).hooked, ["mysql.service"]);
  const { code, hooked, told, stdout } = await fix(true);
  assert.deepEqual([code, hooked, told.length], [1, [], 1]);
  assert.match(stdout, /run as root xenon doctor --fix/);
});

Deno.test("a change that fails stops neither the other changes nor the findings", async (test) => {
  const fail = () => Promise.reject(new CommandError("Cannot do it", { next: "run it as root" }));
  const installation = { paths: ["/hook.conf"], warnings: [], apply: fail };
  const cases: readonly [string, Partial<Doctor>, { files: number; statements: number }][] = [
    ["the option file", { writeOptions: fail }, { files: 0, statements: 1 }],
    ["a unit file", { planFix: () => Promise.resolve(installation) }, { files: 1, statements: 1 }],
    ["the choice of the unit files", { planFix: fail }, { files: 1, statements: 1 }],
    ["a statement", { execute: fail }, { files: 1, statements: 0 }],
  ];
  for (const [name, port, expected] of cases) {
    await test.step(name, async () => {
      const { code, written, told, stdout, stderr } = await doctor("--fix --yes", {
        sight: wrong,
        port,
      });
      assert.deepEqual({ files: Object.keys(written).length, statements: told.length }, expected);
      assert.match(stdout, /^2 warnings; /);
      assert.deepEqual([code, stderr], [1, "xenon: Cannot do it; next: run it as root\n"]);
    });
  }
  await test.step("the exit code is 1 even if no finding is left", async () => {
    const port = { planFix: () => Promise.resolve(installation) };
    const { code, stdout } = await doctor("--fix --yes", { port });
    assert.deepEqual([code, /^No problems found/.test(stdout)], [1, true]);
  });
});

Deno.test("xenon doctor --fix advises no restart for settings that it could not write", async () => {
  const port = { writeOptions: () => Promise.reject(new Error("Read-only file system")) };
  const { stdout } = await doctor("--fix --yes", { sight: wrong, port });
  assert.match(stdout, /Do not restart MySQL yet: the option file still lacks the settings/);
  assert.doesNotMatch(stdout, /systemctl restart/);
});

Deno.test("without a login, doctor lets systemd start the MySQL of a host outside a cluster", async () => {
  const sight = hostWith({
    login: null,
    autoStart: { reason: "systemd starts MySQL", remedy: "systemctl disable mysql" },
  });
  const port = { replication: () => Promise.reject(new Error("This needs a login")) };
  const { stdout } = await doctor("", { sight, port });
  assert.match(stdout, /once this host is a member, systemctl disable mysql\n/);
});
