/** The first advice of `xenon why` for members that have lost their files, or never return. */
import assert from "node:assert/strict";
import { pollFor } from "../../lib/real_clock.ts";
import { type AssembledCluster, clusterTest, layoutTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { loseState, newHost } from "./replace_cases.ts";
import { waitFor } from "./wait.ts";

interface FirstAdvice {
  readonly node: string;
  readonly name: string;
  readonly on?: string;
  readonly fix: string;
  readonly sql?: string;
}

async function output(member: Member, command: string): Promise<string> {
  return (await member.run(command)).stdout.replaceAll(/\s+/g, " ");
}

/** Waits until the first command of `why` matches, apart from the start of a lost host's agent. */
async function firstAdvice(observer: Member, command: RegExp): Promise<FirstAdvice> {
  // The command costs too much for the usual interval.
  const first = await pollFor({ everyMs: 2_000, limitMs: 40_000 }, async () => {
    const advice: Partial<FirstAdvice>[] = (await observer.json("why")).advice;
    const found = advice.find(({ fix, name }) => fix && name !== "agent_gone");
    return command.test(found?.fix ?? "") ? found as FirstAdvice : null;
  }) ?? assert.fail(`the first advice is not ${command}: ${await output(observer, "why")}`);
  assert.ok((await output(observer, "status")).includes(first.fix), first.fix);
  return first;
}

/** Runs that command on its host, after its dry run if it has one. */
async function followFirst({ hosts }: AssembledCluster, observer: Member, command: RegExp) {
  const { node, on = node, fix, sql } = await firstAdvice(observer, command);
  const host = hosts.find(({ id }) => id === on)!;
  if (sql) await host.sql(sql);
  if (fix.includes("--allow-data-loss")) {
    const plan = await host.xenon(`${fix} --dry-run`);
    await host.xenon(`${fix} --cluster ${(await host.status())?.cluster}`);
    return plan;
  }
  for (const part of fix.split(" && ")) {
    if (/^(kill|systemctl stop)/.test(part)) await host.stopAgent();
    else if (/^(\(nohup|systemctl start)/.test(part)) await host.startAgent();
    else if (part.startsWith("xenon")) {
      await host.xenon(part.replace(/^xenon (join|cluster leave).*/, "$& --yes"));
    }
  }
  return fix;
}

async function assertNoForce(observer: Member): Promise<void> {
  for (const command of ["why", "status"]) {
    assert.doesNotMatch(await output(observer, command), /allow-data-loss|cluster remove/);
  }
}

for (const layout of ["1+1+witness", "2+witness", "2+2+witness"] as const) {
  layoutTest(layout, "advice: the hosts of a lost site are replaced", async (cluster) => {
    const { primary, replica, zone, startWorkload, retire } = cluster;
    await startWorkload([primary]);
    const site = layout === "2+2+witness" ? zone("b") : [replica];
    for (const { host } of site) host.losePower();
    await cluster.leaderKnowsOf(site);
    for (const dead of site) {
      const { fix } = await firstAdvice(primary, RegExp(`join --replace ${dead.id}$`));
      await assertNoForce(primary);
      retire(dead);
      await (await newHost(cluster, dead)).xenon(`${fix} --yes`);
    }
    assert.doesNotMatch(await primary.xenon("history"), /forced/);
  });
}

for (const layout of ["3", "1+1+witness"] as const) {
  layoutTest(layout, "advice: a paused primary returns without its state file", async (cluster) => {
    const { primary, replica, write } = cluster;
    await primary.xenon("cluster pause");
    await loseState(primary);
    await firstAdvice(replica, /cluster resume/);
    await assertNoForce(replica);
    await followFirst(cluster, replica, /cluster resume/);
    await cluster.writable([replica, cluster.other]);
    await followFirst(cluster, replica, /join --replace/);
    await write();
  });
}

layoutTest("1+1+witness", "advice: a reinstalled witness joins again", async (cluster) => {
  const { primary, replica, other: witness } = cluster;
  replica.host.losePower();
  await cluster.write();
  await loseState(witness);
  await primary.waitForStatus(({ role }) => role !== "LEADER");
  const why = await output(primary, "why");
  assert.match(why, /only 1 of them can vote, because db3 has lost its state file/);
  await replica.startAgent();
  await followFirst(cluster, primary, /join --replace \S+ --witness/);
});

clusterTest("data_lost: an empty data directory needs a rebuild", async (cluster) => {
  const { primary, replica, advised } = cluster;
  const { directory } = replica.mysql.storage;
  Deno.renameSync(directory, `${directory}.away`);
  Deno.mkdirSync(directory);
  replica.signalServer("SIGKILL");
  assert.equal((await advised(replica, "data_lost")).fix, "xenon mysql rebuildme");
  await firstAdvice(primary, /rebuildme$/);
  assert.doesNotMatch(await output(primary, "status"), /restarts MySQL/);
  // The fake server cannot be copied.
  Deno.removeSync(directory);
  Deno.renameSync(`${directory}.away`, directory);
});

clusterTest("start_failed: a start that systemd refuses is named throughout", async (cluster) => {
  const { primary, replica, advised } = cluster;
  const { programs } = replica.host;
  const usual = programs.systemctl!;
  let refusals = 0;
  programs.systemctl = (args, process) => {
    if (!args.includes("start")) return usual(args, process);
    refusals++;
    process.stderr.write("Failed to start mysql.service: Unit mysql.service is masked.\n");
    return 1;
  };
  replica.signalServer("SIGKILL");
  await advised(replica, "start_failed");
  for (const count of [2, 3]) {
    await waitFor(() => refusals >= count, "the agent tries again");
    for (const command of ["status", "why", "doctor"]) {
      const text = await output(primary, command);
      assert.match(text, /is\s+masked/, command);
      assert.doesNotMatch(text, /restarts MySQL/, command);
    }
  }
  programs.systemctl = usual;
  await replica.xenon("mysql start");
});

for (const role of ["primary", "replica"] as const) {
  clusterTest(`start_failed: the ${role}'s mysqld is missing`, async (cluster) => {
    const { other, advised } = cluster;
    const member = cluster[role];
    const { programs } = member.host;
    const usual = programs.mysqld!;
    delete programs.systemctl;
    Deno.writeTextFileSync(
      member.configPath,
      Deno.readTextFileSync(member.configPath).replace(/^service = .*$/m, ""),
    );
    await member.restartAgent();
    await cluster.healthy();
    delete programs.mysqld;
    const before = await output(other, "doctor");
    assert.match(before, /could not start MySQL again.*mysqld --version/s);
    assert.doesNotMatch(before, /as root or/);
    await cluster.healthy();
    member.signalServer("SIGKILL");
    await advised(member, "start_failed");
    for (const command of ["status", "why", "doctor"]) {
      const text = await output(other, command);
      assert.match(text, /start of MySQL failed.*does\s+not\s+exist/s, command);
      assert.doesNotMatch(text, /restarts MySQL/, command);
    }
    // A fake host cannot start a detached process.
    programs.mysqld = usual;
    member.mysql.start();
  });
}

clusterTest("start_failed: a unit fails without a line in the error log", async (cluster) => {
  const { primary, replica, advised } = cluster;
  const { programs } = replica.host;
  const usual = programs.systemctl!;
  programs.systemctl = (args, process) => {
    if (args.includes("start")) return 0;
    process.stdout.write("ActiveState=failed\n");
    return usual(args, process);
  };
  replica.signalServer("SIGKILL");
  await advised(replica, "start_failed");
  for (const command of ["status", "why", "doctor"]) {
    const text = await output(primary, command);
    assert.match(text, /systemctl\s+status\s+mysql/, command);
    assert.doesNotMatch(text, /restarts MySQL/, command);
  }
  programs.systemctl = usual;
  await replica.xenon("mysql start");
});

clusterTest("advice: evicted hosts are listed while they run", async (cluster) => {
  const { primary, replica, other, write } = cluster;
  other.host.losePower();
  await write();
  // Its MySQL stays writable, and no heartbeat reaches it before the eviction.
  await loseState(primary);
  assert.doesNotMatch(await followFirst(cluster, replica, /allow-data-loss/), /ALL WRITES/);
  await followFirst(cluster, replica, /mysql kill && xenon mysql start/);
  await write();
  await followFirst(cluster, replica, RegExp(`cluster add ${primary.id}`));
  await other.startAgent();
  await followFirst(cluster, replica, RegExp(`cluster add ${other.id}`));
});

layoutTest("1+1+witness", "advice: a lone primary runs without its state file", async (cluster) => {
  const { primary, replica, other: witness, write } = cluster;
  replica.host.losePower();
  await write();
  await loseState(primary);
  await primary.sql("INSERT shop.t VALUES ('alone')");
  await followFirst(cluster, witness, /mysql stop && xenon mysql start/);
  await followFirst(cluster, witness, RegExp(`--to ${primary.id} --allow-data-loss`));
  await replica.startAgent();
  await followFirst(cluster, witness, RegExp(`cluster add ${replica.id}`));
  assert.ok(primary.mysql.storage.writes.has("INSERT shop.t VALUES ('alone')"));
});

layoutTest(
  "2+witness",
  "cluster_lost and other_cluster: the last server has no state file",
  async (cluster) => {
    const { primary, replica, other: witness, write, retire } = cluster;
    primary.host.losePower();
    retire(primary);
    await loseState(replica);
    await followFirst(cluster, witness, /cluster add \S+ --alone/);
    await followFirst(cluster, replica, /mysql release/);
    await write();
    await replica.xenon(`cluster add ${(await cluster.startHost()).id} --wait`);
    await followFirst(cluster, witness, /cluster leave --force/);
    await replica.xenon(`cluster add ${witness.id} --wait`);
  },
);

clusterTest(
  "advice: a replica without its state file has an errant transaction",
  async (cluster) => {
    const { primary, replica, other, write, retire } = cluster;
    await other.stopAgent("SIGKILL");
    const readOnly = (value: string) => `SET GLOBAL super_read_only = ${value}`;
    await other.sql(
      "STOP REPLICA",
      readOnly("OFF"),
      "INSERT shop.t VALUES ('errant')",
      readOnly("ON"),
    );
    await primary.sql("INSERT shop.t VALUES ('acknowledged')");
    await write();
    primary.host.losePower();
    retire(primary);
    Deno.removeSync(other.stateDirectory, { recursive: true });
    await other.startAgent();
    await followFirst(cluster, replica, RegExp(`--to ${replica.id} --allow-data-loss`));
    await cluster.writable([replica]);
    assert.ok(replica.mysql.storage.writes.has("INSERT shop.t VALUES ('acknowledged')"));
    await other.stopAgent();
    other.host.losePower();
    retire(other);
  },
);
