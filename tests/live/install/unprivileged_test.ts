/**
 * The one file as an ordinary user, without a unit: the first start, and commands that must find
 * the agent and its files. The agents are witnesses, so that no MySQL is needed.
 */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { type ProcessResult, succeeded } from "../../../lib/process.ts";
import { type Host, HostNetwork } from "../../lab/hosts/network.ts";
import { whyNotRealRoot } from "../../programs.ts";
import { testWithHosts } from "../support/hosts.ts";

const executable = Deno.env.get("XENON_PROGRAM") ?? "";
const limit = { deadlineMs: 120_000 };
const user = 60_001;
const otherUser = 60_002;

/** The network namespace hides the agents of other tests. */
class Machine {
  readonly root = Deno.realPathSync(Deno.makeTempDirSync({ prefix: "xenon-unprivileged-" }));

  constructor(readonly host: Host) {}

  async install(): Promise<void> {
    const script = `cd ${this.root}; chmod 755 .; mkdir bin conf first other; mkdir -m 700 closed
      cp "$0" bin/xenon; chown ${user} conf first other; XENON_HOME=cache bin/xenon version
      install -d -o ${user} cache/code-${user}`;
    outputOf(await this.host.run(["sh", "-ec", script, executable], limit));
  }

  async writeConfig(name: string, text: string): Promise<string> {
    const path = `${this.root}/conf/${name}`;
    await Deno.writeTextFile(path, text, { mode: 0o600 });
    await Deno.chown(path, user, user);
    return path;
  }

  /** Like su, this enters the directory before it changes the user. */
  sh(script: string, { directory = "other", uid = user } = {}): Promise<ProcessResult> {
    const { root } = this;
    const variables = [`PATH=${root}/bin:/usr/bin:/bin`, `XENON_HOME=${root}/cache`];
    const become = ["setpriv", `--reuid=${uid}`, `--regid=${uid}`, "--clear-groups"];
    const env = ["env", "-i", "-C", `${root}/${directory}`, ...variables];
    return this.host.run([...env, ...become, "bash", "-ec", script], limit);
  }

  async ok(script: string, where = {}): Promise<string> {
    const result = await this.sh(script, where);
    assert.ok(succeeded(result), `${script}: ${result.stderrTail}`);
    return result.stdoutTail;
  }

  async refusal(script: string, where = {}): Promise<string> {
    const { ended, stderrTail } = await this.sh(script, where);
    assert.deepEqual(ended, { how: "exit", code: 1 }, stderrTail);
    return stderrTail;
  }

  /** Returns once `ping` finds the agent. */
  async start(command: string, directory = "first", ping = "xenon ping"): Promise<void> {
    await this.ok(`${command} >>${this.root}/conf/out 2>&1 &`, { directory });
    await this.responds(ping);
  }

  async responds(ping = "xenon ping"): Promise<void> {
    const log = () => Deno.readTextFileSync(`${this.root}/conf/out`);
    await waitFor(async () => succeeded(await this.sh(ping)), log);
  }

  /** Runs the command that `cluster leave` advises. */
  async stop(option = ""): Promise<void> {
    const advice = await this.refusal(`xenon ${option} cluster leave --yes`);
    await this.ok(/next: .*? with (.*), which/.exec(advice)?.[1] ?? assert.fail(advice));
  }

  /** Runs the commands for the first host that a failed start prints. */
  async followAdvice(config: string): Promise<void> {
    const advice = await this.refusal(`xenon -c ${config}`, { directory: "first" });
    const commands = advice.split(/(?<=\/dev\/urandom.*)\n/)[0]?.match(/(?<=^\$ ).*/gm);
    assert.doesNotMatch(advice, /sudo|systemctl/);
    await this.ok(commands?.join("\n") ?? assert.fail(advice));
  }

  async setting(section: string, key: string): Promise<string> {
    return JSON.parse(await this.ok("xenon config show -o json")).settings[section][key].value;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.host.powerOff();
    await Deno.remove(this.root, { recursive: true });
  }
}

function json(port: number, raft = ""): string {
  return `{"server": {"endpoint": "127.0.0.1:${port}"}, "raft": {${raft} "witness": true}}`;
}

const blocker = whyNotRealRoot() ??
  (executable === "" ? "set XENON_PROGRAM to the result of: make build" : null) ??
  (existsSync("/etc/xenon") || existsSync("/var/lib/xenon") ? "remove the package xenon" : null);

await testWithHosts("an ordinary user runs the one file without a unit", async (test) => {
  await using network = await HostNetwork.open(1);
  await using machine = new Machine(network.hosts[0]!);
  await machine.install();
  const { root } = machine;
  const config = await machine.writeConfig(
    "xenon.json",
    json(8801, '"meta-datadir": "raft.meta",'),
  );

  await test.step("the first start prints the commands that create the secret", async () => {
    await machine.followAdvice(config);
    await machine.start(`nohup xenon agent --config ${config}`);
    assert.equal(await machine.setting("rpc", "secret-file"), `${root}/conf/secret`);
    assert.match(await machine.ok("xenon config reload"), /has no changes/);
  });

  await test.step("only the agent's user finds it, also from a closed directory", async () => {
    await machine.ok("xenon ping", { directory: "closed" });
    for (const uid of [otherUser, 0]) {
      assert.match(
        await machine.refusal("xenon ping", { uid }),
        new RegExp(`uid ${user}.*--config`),
      );
    }
  });

  await test.step("every way to start finds the state, from any directory", async () => {
    await machine.ok(`echo ../conf/xenon.json > config.path`, { directory: "first" });
    const starts = [
      ["xenon -c ../conf/xenon.json", "other"],
      ["XENON_CONFIG=xenon.json timeout 600 xenon agent", "conf"],
      ["xenon agent", "first"],
      [`xenon --config=${config} agent`, "closed"],
    ] as const;
    for (const [command, directory] of starts) {
      await machine.stop();
      await machine.start(command, directory);
      assert.equal(await machine.setting("raft", "meta-datadir"), `${root}/first/raft.meta`);
    }
    assert.ok(!["other", "conf"].some((name) => existsSync(`${root}/${name}/raft.meta`)));
  });

  await test.step("the advised command starts a stopped agent", async () => {
    await machine.stop();
    const advice = await machine.refusal(`xenon --config ${config} ping`);
    await machine.ok(/start it with (.*), or run/.exec(advice)?.[1] ?? assert.fail(advice));
    await machine.responds();
  });

  await test.step("a conversion keeps the state and the secret", async () => {
    const toml = await machine.ok(`xenon config convert ${config}`);
    assert.ok(toml.includes(`"${root}/first/raft.meta"`) && toml.includes(`"${root}/conf/secret"`));
  });

  await test.step("with a second agent, commands ask for --config", async () => {
    const second = await machine.writeConfig("second.json", json(8802));
    await machine.start(`xenon -c ${second}`, "first", `xenon --config ${second} ping`);
    assert.match(await machine.refusal("xenon ping"), /second\.json[^]*--config FILE/);
    await machine.stop(`--config ${config}`);
  });

  await test.step("the default state and TLS directories are beside the config", async () => {
    assert.equal(await machine.setting("raft", "meta-datadir"), `${root}/conf/second.state`);
    await machine.ok("xenon tls init");
    assert.ok(existsSync(await machine.setting("tls", "ca-file")));
    await machine.stop();
  });

  await test.step("the advice moves configured paths that only root can write", async () => {
    await machine.ok(`rm ${root}/conf/secret`);
    const example = await machine.writeConfig(
      "xenon.toml",
      '[raft]\nwitness = true\nmeta-datadir = "/var/lib/xenon"\n' +
        '[rpc]\nsecret-file = "/etc/xenon/secret"\n[log]\nfile = "/var/log/xenon/xenon.log"\n',
    );
    await machine.followAdvice(example);
    await machine.start(`xenon -c ${example}`);
  });
}, blocker);
