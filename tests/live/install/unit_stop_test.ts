/**
 * A stop of the primary's unit under a real systemd becomes a switchover. One host runs three members: the
 * first has the package's unit name and drop-in, the others get theirs from `xenon doctor --fix`.
 */
import assert from "node:assert/strict";
import { findMysqld } from "../../lab/checkout.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { nodeConfigText } from "../../../sandbox/node_config.ts";
import { stopHookText } from "../../../agent/diagnosis/checks/stop_hook.ts";
import { succeeded } from "../../../lib/process.ts";
import { versionOf } from "../../../mysql/server/server.ts";
import { sandboxOptionFile } from "../../../sandbox/sandbox_options.ts";
import { furnish, unpackedBeside } from "../../lab/hosts/packaged_host.ts";
import { assertSafe } from "../../../sandbox/safety.ts";
import { SystemdHost, whyNoSystemd } from "./systemd_host.ts";
import { skippable } from "../../programs.ts";
import type { Diagnostics } from "../../../agent/schemas/checks.ts";

const built = new URL("../../../dist/xenon", import.meta.url).pathname;

const members = ["mysql", "db2", "db3"].map((unit, index) => {
  const config = `/etc/xenon/${index === 0 ? "xenon" : unit}.toml`;
  return {
    unit,
    config,
    number: index + 1,
    id: `127.0.0.1:${8801 + index}`,
    xenon: `xenon --config ${config}`,
    client: `mysql --no-defaults -N -S /srv/${unit}/socket`,
  };
});
type Member = typeof members[number];
const [first, second] = members as [Member, Member, Member];

const dropIn = (unit: string, text: string) =>
  `mkdir -p /etc/systemd/system/${unit}.service.d
  printf '${text}\\n' >/etc/systemd/system/${unit}.service.d/test.conf; systemctl daemon-reload`;

const title = "systemd switches over before it stops the primary";

Deno.test(skippable(title, whyNoSystemd()), async (test) => {
  await using host = await SystemdHost.open("/", unpackedBeside(await findMysqld()));
  Deno.copyFileSync(`${built}.deb`, host.path("/root/xenon.deb"));
  await host.must("rm -f /var/lib/man-db/auto-update; dpkg -i /root/xenon.deb");
  await installServers(host);
  const steps = {
    "without an agent, and outside a cluster, a restart is only a restart": outsideCluster,
    "doctor's fixes for the host end its findings": fixHost,
    "doctor --fix installs the drop-in for other units": fixUnits,
    "a stop under load switches over, loses nothing, and is not undone": stopUnderLoad,
    "restarts, crashes and package upgrades of agents disconnect no client": restartAgents,
    "a restart switches over, and the server rejoins": restart,
    "the agent's own stop of the unit does not wait for itself": ownStop,
    "without a successor, a waiting commit is not reported as successful": noSuccessor,
    "nor is it without an agent": noAgent,
  };
  for (const [name, step] of Object.entries(steps)) {
    if (!await test.step(name, () => step(host))) break;
  }
});

const home = "XENON_HOME=/opt/xenon";
const withHome = { ...first, xenon: `${home} ${first.xenon}` };

Deno.test(skippable("the single file works with a noexec cache", whyNoSystemd()), async (test) => {
  await using host = await SystemdHost.open("/", unpackedBeside(await findMysqld()));
  Deno.copyFileSync(built, host.path("/root/xenon"));
  await installServers(host);
  await host.must("mount --bind -o noexec /var/cache /var/cache");
  const steps = {
    "install and doctor refuse a XENON_HOME that another user can replace": refuseOpenHome,
    "pidof finds the agents": startWithHome,
    "a stop with a failing hook is not undone": staysDown,
    "doctor runs the hook, and --fix gives it the variable": repairHook,
    "without a hook, only a stop by systemd is respected": withoutHook,
  };
  for (const [name, step] of Object.entries(steps)) {
    if (!await test.step(name, () => step(host))) break;
  }
});

async function refuseOpenHome(host: SystemdHost): Promise<void> {
  const refusal = (variable: string) => host.must(`! ${variable} /root/xenon install 2>&1`);
  const open = "XENON_HOME=/srv/mysql/cache";
  assert.match(await refusal(open), /write to \/srv\/mysql\b/);
  assert.match(await refusal(home), /Environment=/);
  await host.must(dropIn("xenon", `[Service]\\nEnvironment=${open}`));
  assert.match(await refusal(home), /write to \/srv\/mysql\b/);
  assert.match(await findingsWithHome(host), /unit_unsafe/);
}

async function findingsWithHome(host: SystemdHost): Promise<string> {
  return (await host.run(`${withHome.xenon} doctor --here -o tsv`)).stdoutTail;
}

/** The hook is older than the variable in the agent's unit, and so lacks it. */
async function startWithHome(host: SystemdHost): Promise<void> {
  await host.must(`${dropIn("xenon", `[Service]\\nEnvironment=${home}`)}; systemctl start xenon`);
  const pid = await host.must("systemctl show -P MainPID xenon");
  assert.deepEqual([await host.must("pidof xenon"), await host.must("pgrep -x xenon")], [pid, pid]);
  for (const { unit, xenon } of members.slice(1)) {
    await host.must(
      `systemd-run --unit=agent-${unit} --service-type=notify --setenv=${home} ${xenon} agent`,
    );
  }
  const ids = members.map(({ id }) => id).join(",");
  await host.must(`${withHome.xenon} cluster add ${ids} --wait --timeout 100`);
}

async function staysDown(host: SystemdHost): Promise<void> {
  await makePrimary(host, withHome);
  await host.must("systemctl stop mysql");
  const status = () => host.must(`${withHome.xenon} mysql status -o json`);
  await waitFor(async () => (await status()).includes("an operator stopped MySQL"), status);
  assert.equal(await host.must("systemctl show -P MainPID mysql"), "0");
  await host.must(`systemctl start mysql; ${withHome.xenon} cluster status --wait --timeout 100`);
}

async function repairHook(host: SystemdHost): Promise<void> {
  assert.match(await findingsWithHome(host), /unit_stop.*noexec.*\txenon doctor --fix/);
  await host.run(`${withHome.xenon} doctor --here --fix --yes`);
  await makePrimary(host, withHome);
  assert.doesNotMatch(await findingsWithHome(host), /unit_stop|unit_unsafe/);
  assert.equal(await host.must(`${first.client} -e 'SELECT @@read_only'`), "0");
  await host.must("systemctl restart mysql");
  await switchedFrom(host, withHome);
}

async function withoutHook(host: SystemdHost): Promise<void> {
  await host.must(`rm /etc/systemd/system/mysql.service.d/xenon-switchover.conf
    systemctl daemon-reload`);
  await staysDown(host);
  const pid = () => host.must("systemctl show -P MainPID mysql");
  for (const signal of ["TERM", "KILL"]) {
    const before = await pid();
    await host.must(`kill -${signal} ${before}`);
    await waitFor(async () => !["0", before].includes(await pid()), () => signal);
    await host.must(`${withHome.xenon} cluster status --wait --timeout 100`);
  }
}

async function outsideCluster(host: SystemdHost): Promise<void> {
  const packaged = await host.must(
    "cat /usr/lib/systemd/system/mysql.service.d/xenon-switchover.conf",
  );
  assert.equal(packaged, stopHookText(["/usr/bin/xenon"], first.config).trim());
  await host.must("systemctl restart mysql");
  await host.must("systemctl start xenon");
  for (const { unit, xenon } of members.slice(1)) {
    await host.must(`systemd-run --unit=agent-${unit} --service-type=notify ${xenon} agent`);
  }
  await host.must(
    `${first.xenon} mysql stopmonitor; systemctl restart mysql; ${first.xenon} mysql startmonitor`,
  );
  assert.doesNotMatch(await host.must("cat /srv/mysql.log"), /systemd is stopping/);
}

/** For each check: its cause, a part of its printed fix, and the commands if those differ from it. */
const hostFaults: Readonly<Record<string, readonly string[]>> = {
  unit_disabled: ["systemctl disable xenon", "systemctl enable xenon"],
  unit_order: [
    "",
    "add After=db2.service to [Unit]",
    dropIn("xenon", "[Unit]\\nAfter=db2.service"),
  ],
  unit_starts: [
    `${dropIn("db2", "[Install]\\nWantedBy=multi-user.target")}; systemctl enable db2`,
    "systemctl disable db2",
  ],
  folder_closed: [
    "mount --bind -o ro /srv/db2-agent /srv/db2-agent",
    "make it writable",
    "umount /srv/db2-agent",
  ],
  other_manager: [
    `cp /bin/sleep /srv/keepalived
    printf '[Service]\\nExecStart=/srv/keepalived 600\\n' >/etc/systemd/system/keepalived.service
    systemctl start keepalived`,
    "systemctl disable keepalived; systemctl kill --signal=KILL keepalived",
  ],
};

async function fixHost(host: SystemdHost): Promise<void> {
  const findings = async (xenon = second.xenon) =>
    (await host.run(`${xenon} doctor --here -o tsv`)).stdoutTail;
  for (const [cause] of Object.values(hostFaults)) if (cause) await host.must(cause);
  const before = await findings();
  for (const [name, [, fix = "", commands = fix]] of Object.entries(hostFaults)) {
    assert.ok(
      before.split("\n").some((line) => line.includes(name) && line.includes(fix)),
      `${name}: ${before}`,
    );
    await host.must(commands);
  }
  assert.doesNotMatch(await findings(), new RegExp(Object.keys(hostFaults).join("|")));

  await host.must("mv /etc/xenon /etc/xenon.kept");
  assert.match((await host.run("xenon doctor --here")).stderrTail, /--config FILE/);
  // Another network namespace hides the running agents.
  assert.match(await findings("unshare --net xenon"), /config_missing.*xenon init/);
  // Without a terminal, the answers to its prompts are options.
  await host.must("xenon init --address 127.0.0.1 --replpwd Xr1-example");
  assert.doesNotMatch(await findings("xenon"), /config_missing|config_wrong/);
  await host.must("rm -r /etc/xenon; mv /etc/xenon.kept /etc/xenon");
}

async function fixUnits(host: SystemdHost): Promise<void> {
  const unitsWithoutHook = async ({ xenon }: Member) => {
    const { stdoutTail } = await host.run(`${xenon} doctor --here -o json`);
    const { findings }: Diagnostics = JSON.parse(stdoutTail);
    return findings.filter(({ name }) => name === "unit_stop").map(
      ({ about }) => about,
    );
  };
  assert.match((await unitsWithoutHook(second)).join(), /db2\.service/);
  for (const { xenon } of members.slice(1)) await host.run(`${xenon} doctor --here --fix --yes`);
  for (const member of [first, second]) {
    assert.deepEqual(await unitsWithoutHook(member), []);
  }
  await host.must(
    `${first.xenon} cluster add ${members.map(({ id }) => id).join(",")} --wait --timeout 100`,
  );
}

async function stopUnderLoad(host: SystemdHost): Promise<void> {
  await makePrimary(host, first);
  await host.must(
    `${first.client} -e 'CREATE DATABASE shop; CREATE TABLE shop.t (n INT PRIMARY KEY)'`,
  );
  // A number is printed only after its commit has succeeded.
  const writer =
    `seq 1000000 | sed 's/.*/INSERT shop.t VALUES (&); SELECT &;/' | ${first.client} -n >/root/acknowledged`;
  const writing = host.run(writer);
  await host.must("until [ -s /root/acknowledged ]; do sleep 0.1; done; systemctl stop mysql");
  await writing;
  const next = await switchedFrom(host, first);
  const acknowledged = Number(await host.must("tail -1 /root/acknowledged"));
  const found = Number(
    await host.must(`${next.client} -e 'SELECT COUNT(*) FROM shop.t WHERE n <= ${acknowledged}'`),
  );
  assertSafe(found === acknowledged, `${found} of ${acknowledged} acknowledged rows`);
  assert.match(await host.must(`${first.xenon} mysql status -o json`), /an operator stopped MySQL/);
  assert.equal(await host.must("systemctl show --property=ActiveState --value mysql"), "inactive");
  await host.must("systemctl start mysql");
  await makePrimary(host, first);
}

async function restartAgents(host: SystemdHost): Promise<void> {
  const terms = async () =>
    JSON.parse(await host.must(`${first.xenon} history -o json`)).changes.length;
  const before = await terms();
  const writing = host.run(
    "until [ -e /root/done ]; do echo 'UPDATE shop.t SET n = -n WHERE ABS(n) = 1;'; sleep 0.05; done | " +
      `${first.client} --skip-reconnect`,
  );
  const commands = [
    "systemctl restart xenon",
    "systemctl restart xenon agent-db2 agent-db3",
    "systemctl kill --kill-whom=main --signal=KILL xenon",
    "rm -f /usr/sbin/policy-rc.d; dpkg -i /root/xenon.deb",
  ];
  for (const [done, command] of commands.entries()) {
    await host.must(command);
    const log = () => Deno.readTextFileSync(host.path("/srv/mysql.log"));
    await waitFor(
      () => log().match(/resumed leading/g)?.length === done + 1,
      () => `${command}: ${log().slice(-3_000)}`,
    );
    await host.must(`${first.xenon} cluster status --wait --timeout 100`);
  }
  await host.must("touch /root/done");
  const written = await writing;
  assert.ok(succeeded(written), written.stderrTail);
  assert.equal(await terms(), before);
  assert.match(await host.must(`${first.xenon} history disturbances`), /agent restarted/);
  await host.must("systemctl stop xenon; systemctl start xenon");
  await switchedFrom(host, first);
}

async function restart(host: SystemdHost): Promise<void> {
  await makePrimary(host, second);
  await host.must("systemctl restart db2");
  await switchedFrom(host, second);
  await makePrimary(host, second);
  const sums = await Promise.all(
    members.map(({ client }) => host.must(`${client} -e 'CHECKSUM TABLE shop.t'`)),
  );
  assertSafe(new Set(sums).size === 1, sums.join());
}

async function ownStop(host: SystemdHost): Promise<void> {
  await host.must(`${second.xenon} mysql shutdown --timeout 60`);
  await switchedFrom(host, second);
  assert.equal(await host.must("systemctl show --property=Result --value db2"), "success");
}

async function noSuccessor(host: SystemdHost): Promise<void> {
  await host.must(`${second.xenon} mysql start`);
  await makePrimary(host, first);
  await stopWhileCommitWaits(host, 0);
}

async function noAgent(host: SystemdHost): Promise<void> {
  await host.must(
    `systemctl start db2 db3; ${second.xenon} cluster status --wait-primary --timeout 100 || [ $? = 3 ]
    ${first.xenon} mysql start`,
  );
  await makePrimary(host, first);
  await host.must(`${first.xenon} cluster pause; systemctl stop xenon`);
  await stopWhileCommitWaits(host, -2);
}

async function stopWhileCommitWaits(host: SystemdHost, row: number): Promise<void> {
  await host.must("systemctl stop db2 db3");
  const insert = host.run(`${first.client} -e 'INSERT shop.t VALUES (${row})'`);
  await host.must(
    `until [ -n "$(${first.client} -e 'SELECT @@GLOBAL.gtid_owned')" ]; do sleep 0.1; done
    systemctl stop mysql`,
  );
  assertSafe(!succeeded(await insert), "a commit that no replica has was reported as successful");
}

/** The new primary, which the history must show as the result of a switchover. */
async function switchedFrom(host: SystemdHost, former: Member): Promise<Member> {
  await host.must(`${former.xenon} cluster status --wait-primary --timeout 60 || [ $? = 3 ]`);
  const [last] = JSON.parse(await host.must(`${former.xenon} history -o json`)).changes;
  assert.deepEqual(
    [last.before, last.cause.name],
    [former.id, "handed_over"],
    await host.must(`tail -30 /srv/${former.unit}.log`),
  );
  const next = members.find(({ id }) => id === last.leader);
  assert.ok(next);
  return next;
}

async function makePrimary(host: SystemdHost, { xenon, client }: Member): Promise<void> {
  await host.must(`${xenon} cluster status --wait --timeout 100`);
  await waitFor(async () => {
    await host.run(`${xenon} raft trytoleader`);
    return await host.must(`${client} -e 'SELECT @@read_only'`) === "0";
  }, async () => (await host.run(`${xenon} cluster status`)).stdoutTail);
  await host.must(`${xenon} cluster status --wait --timeout 100`);
}

async function installServers(host: SystemdHost): Promise<void> {
  await host.must(`mkdir -p /var/log/mysql /var/lib/mysql /etc/xenon /srv; ${furnish}
    umask 077; echo of-the-replicas >/etc/xenon/repl; echo of-all-three-agents >/etc/xenon/secret
    install -d -o mysql /srv/mysql
    mysqld --no-defaults --initialize-insecure --user=mysql --datadir=/srv/mysql/data --innodb-redo-log-capacity=32M
    rm /srv/mysql/data/auto.cnf; cp -a /srv/mysql /srv/db2; cp -a /srv/mysql /srv/db3`);
  const version = await versionOf(await findMysqld());
  for (const { unit, number, id, config } of members) {
    const directory = `/srv/${unit}`;
    const port = 3305 + number;
    const files = {
      [`${directory}.cnf`]: sandboxOptionFile({
        version,
        port,
        serverId: number,
        bindAddress: "127.0.0.1",
        socket: `${directory}/socket`,
        dataDirectory: `${directory}/data`,
        pidFile: `${directory}/pid`,
        errorLog: `${directory}/error.log`,
        asRoot: false,
        extraLines: ["super_read_only=ON", "skip_replica_start=ON"],
      }),
      [`/usr/lib/systemd/system/${unit}.service`]:
        "[Service]\nUser=mysql\nType=notify\nTimeoutSec=infinity\n" +
        `ExecStart=/usr/sbin/mysqld --defaults-file=${directory}.cnf\n`,
      [config]: nodeConfigText({
        id,
        stateDirectory: `${directory}-agent`,
        mysqlPort: port,
        mysqld: "/usr/sbin/mysqld",
        defaultsFile: `${directory}.cnf`,
        mysqlPasswordFile: "",
        replicationPasswordFile: "/etc/xenon/repl",
        secretFile: "/etc/xenon/secret",
        logFile: `${directory}.log`,
        timing: "standard",
      }).replace('passwd-file = ""', `service = "${unit}"`),
    };
    for (const [path, text] of Object.entries(files)) Deno.writeTextFileSync(host.path(path), text);
  }
  await host.must("systemctl daemon-reload; systemctl start mysql db2 db3");
}
