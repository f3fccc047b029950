/** `xenon join --replace` in every layout. The fake server cannot be copied, so it replicates from the start. */
import assert from "node:assert/strict";
import type { Loss } from "../../agent/diagnosis/cluster/prediction.ts";
import { joinProgressPath } from "../../cmd/lookup.ts";
import { pause } from "../../lib/real_clock.ts";
import { currentProcess } from "../fakes/hosts/process.ts";
import { ServerError } from "../fakes/mysqld/errors.ts";
import { mysqlPort } from "../fakes/mysqld/installation.ts";
import { type AssembledCluster, clusterTest, layoutTest } from "./cluster.ts";
import type { Layout } from "./layouts.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

/** A host as `join` leaves it after it has redeemed the token. */
export async function newHost(
  cluster: AssembledCluster,
  dead: Member,
  issuer = cluster.primary,
): Promise<Member> {
  const minimum = /^min-acknowledgements = 0$/m.test(Deno.readTextFileSync(dead.configPath));
  const host = await cluster.startHost({
    "raft.witness": dead.isWitness,
    "raft.zone": dead.zone ?? "",
    "raft.min-acknowledgements": minimum ? 0 : 1,
  });
  const progress = { contacts: [issuer.id], prepared: true, copied: true };
  Deno.writeTextFileSync(joinProgressPath(host.configPath), JSON.stringify(progress));
  return host;
}

async function replace(cluster: AssembledCluster, dead: Member): Promise<void> {
  cluster.retire(dead);
  const host = await newHost(cluster, dead);
  await host.xenon(`join --replace ${dead.id} --yes`);
}

export async function loseState(member: Member): Promise<void> {
  await member.stopAgent("SIGKILL");
  Deno.removeSync(member.stateDirectory, { recursive: true });
  await member.startAgent();
}

/** The primary stays, its count never falls below `lowest`, and no client gets an error. */
async function keepsCount(cluster: AssembledCluster, lowest: number, work: () => Promise<void>) {
  const { primary, startWorkload, healthy } = cluster;
  const full = await primary.waitCount();
  const workload = await startWorkload([primary]);
  const counts = new Set<number>();
  let isDone = false;
  const watching = (async () => {
    for (; !isDone; await pause(50)) counts.add(await primary.waitCount());
  })();
  try {
    await work();
  } finally {
    isDone = true;
    await watching;
  }
  assert.equal((await primary.status())?.reduced, null);
  assert.equal(await healthy(), primary);
  assert.deepEqual([Math.min(...counts), await primary.waitCount()], [lowest, full]);
  // The workload also connects to each new server, before that has started.
  const starting = cluster.hosts.slice(1).map(({ mysql }) => mysql.paths.socket);
  const isEarly = ({ message }: Error) => starting.some((socket) => message.includes(socket));
  assert.deepEqual(workload.errors.filter((error) => !isEarly(error)), []);
}

const counts: readonly (readonly [Layout, server: number, witness?: number])[] = [
  ["3", 1],
  ["4", 1],
  ["5", 2],
  ["1+1+witness", 0, 1],
  ["2+2+witness", 2, 2],
];

for (const isInPlace of [false, true]) {
  const host = isInPlace ? "its own" : "a new";
  layoutTest("2", `the way out lets ${host} host replace the only replica`, async (cluster) => {
    const { primary, replica } = cluster;
    if (isInPlace) await loseState(replica);
    else {
      replica.host.losePower();
      cluster.retire(replica);
    }
    const joiner = isInPlace ? replica : await newHost(cluster, replica);
    const join = `join --replace ${replica.id} --yes`;
    const refusal = await joiner.refusal(join);
    assert.equal(await primary.waitCount(), 1);
    const [, command] = /run xenon (cluster remove \S+|config set \S+ 0)/.exec(refusal) ?? [];
    await primary.xenon(`${command ?? assert.fail(refusal)} --yes`);
    await cluster.write();
    await joiner.xenon(join);
    if (isInPlace) await primary.xenon("config set raft.min-acknowledgements 1 --cluster --yes");
    await primary.xenon("status --wait");
    assert.equal(await primary.waitCount(), 1);
  });
}

for (const [layout, ...lowest] of counts) {
  for (const [kind, count] of [["server", lowest[0]], ["witness", lowest[1]]] as const) {
    if (count === undefined) continue;
    const victim = ({ replica, members }: AssembledCluster) =>
      kind === "server" ? replica : members.at(-1)!;
    layoutTest(
      layout,
      `a new host replaces a ${kind}`,
      (cluster) =>
        keepsCount(cluster, count, async () => {
          victim(cluster).host.losePower();
          await replace(cluster, victim(cluster));
        }),
    );
    layoutTest(
      layout,
      `a ${kind} without its state file replaces itself`,
      (cluster) =>
        keepsCount(cluster, count, async () => {
          const member = victim(cluster);
          await loseState(member);
          await member.xenon(`join --replace ${member.id} --yes`);
        }),
    );
    // The others keep their count in the same way as a replacement.
    if (layout !== "3" && layout !== "1+1+witness") continue;
    layoutTest(
      layout,
      `remove and add of a reinstalled ${kind} keep the count`,
      (cluster) =>
        keepsCount(cluster, count, async () => {
          const member = victim(cluster);
          await loseState(member);
          await member.waitForStatus(({ leader }) => leader !== "");
          await cluster.primary.xenon(`cluster remove ${member.id}`);
          await cluster.primary.xenon(`cluster add ${member.id} --wait`);
          await cluster.healthy();
        }),
    );
  }
}

layoutTest(
  "2+2+witness",
  "a lost site is replaced, and its old hosts return",
  (cluster) =>
    keepsCount(cluster, 1, async () => {
      const site = cluster.zone("b");
      for (const member of site) member.host.losePower();
      await cluster.primary.waitForStatus(({ reduced }) => reduced);
      for (const member of site) await replace(cluster, member);
      for (const member of site) await member.startAgent();
      assert.equal((await cluster.primary.status())?.mysql.semiSync.clients, 3);
    }),
);

layoutTest("1+1+witness", "a plain join beside a dead server names --replace", async (cluster) => {
  const { primary, replica, write, retire } = cluster;
  replica.host.losePower();
  await write();
  retire(replica);
  const host = await newHost(cluster, replica);
  const command = `join --replace ${replica.id}`;
  assert.match(await host.refusal("join"), new RegExp(`next: .*${command}`));
  assert.match(await primary.refusal(`cluster remove ${replica.id}`), /join --replace/);
  assert.equal((await primary.status())?.members.length, 3);
  await host.xenon(`${command} --yes`);
  assert.doesNotMatch(await primary.xenon("history"), /forced/);
});

layoutTest("1+1+witness", "an idle primary lowers its count for a replacement", async (cluster) => {
  const { replica, partition, retire } = cluster;
  const host = await newHost(cluster, replica);
  retire(replica);
  partition([replica]);
  await host.xenon(`join --replace ${replica.id} --yes`);
});

layoutTest(
  "1+1+witness",
  "a replacement continues after the primary's restart",
  async (cluster) => {
    const { primary, replica, write, retire } = cluster;
    await loseState(replica);
    await write();
    await primary.xenon(`cluster remove ${replica.id} --wait`);
    retire(replica);
    primary.signalServer("SIGKILL");
    await primary.waitForStatus(({ role }) => role !== "LEADER");
    await write();
    await (await newHost(cluster, replica)).xenon("join --yes");
  },
);

clusterTest(
  "a founder that has kept its progress file replaces itself",
  async ({ replica, primary }) => {
    const progress = { contacts: [primary.id], prepared: true, founders: [primary.id, replica.id] };
    Deno.writeTextFileSync(joinProgressPath(replica.configPath), JSON.stringify(progress));
    await loseState(replica);
    await replica.waitForStatus(({ leader }) => leader !== "");
    const command = `join --replace ${replica.id}`;
    assert.match(await replica.refusal("join"), new RegExp(`next: .*${command}`));
    for (const changed of [true, false]) {
      assert.equal((await replica.json(`${command} --yes`)).changed, changed);
    }
  },
);

layoutTest("1+1+witness", "a host that died as a learner is replaced", async (cluster) => {
  const { primary, replica, write, retire } = cluster;
  await loseState(replica);
  await write();
  await primary.xenon(`cluster remove ${replica.id} --wait`);
  retire(replica);
  const learner = await newHost(cluster, replica);
  const adding = primary.xenon(`cluster add ${learner.id}`);
  await waitFor(async () => (await primary.status())?.idle.includes(learner.id), "no learner");
  learner.host.losePower();
  await adding;
  assert.deepEqual((await primary.status())?.idle, [learner.id]);
  await replace(cluster, learner);
});

layoutTest("2+witness", "a second witness does not replace a server", async (cluster) => {
  const { replica, other: witness, retire } = cluster;
  const host = await newHost(cluster, witness);
  retire(host);
  await replica.stopAgent();
  assert.match(await host.refusal(`join --replace ${replica.id}`), /already has one/);
  await replica.startAgent();
});

clusterTest("a reinstalled server that cannot be added is not removed", async (cluster) => {
  const { primary, replica } = cluster;
  await loseState(replica);
  replica.signalServer("SIGSTOP");
  await replica.waitForStatus(({ mysql }) => mysql.state !== "ALIVE");
  const refusal = await primary.refusal(`cluster remove ${replica.id}`);
  assert.ok(refusal.includes(`join --replace ${replica.id}`), refusal);
  assert.deepEqual([(await primary.status())?.voters.length, await primary.waitCount()], [3, 1]);
  replica.host.losePower();
  await replace(cluster, replica);
});

for (const isReadOnly of [false, true]) {
  const access = isReadOnly ? "read-only" : "writable";
  const name = `no write has one copy while a replica is replaced, ${access}`;
  layoutTest("2+witness", name, async (cluster) => {
    const { primary, replica, startWorkload } = cluster;
    const workload = await startWorkload([primary]);
    if (isReadOnly) await primary.xenon("cluster read-only --reason audit");
    replica.host.losePower();
    cluster.retire(replica);
    const host = await newHost(cluster, replica);
    const process = primary.mysql.process;
    const count = workload.acknowledged.length;
    const joined = host.xenon(`join --replace ${replica.id} --yes`);
    await waitFor(async () => await primary.waitCount() === 0, "the count is not lowered");
    await primary.waitForStatus(({ readOnlyPrimary }) => readOnlyPrimary);
    await host.waitForStatus(({ role, leader }) => role === "FOLLOWER" && leader !== "");
    assert.equal(workload.acknowledged.length, count);
    await joined;
    assert.equal(primary.mysql.process, process);
    const expected = isReadOnly ? { reason: "audit" } : null;
    assert.deepEqual([(await primary.status())?.readOnly, await primary.waitCount()], [
      expected,
      1,
    ]);
    if (isReadOnly) await primary.xenon("cluster read-write");
  });
}

layoutTest(
  "1+1+witness",
  "why counts no vote of a member without its state file",
  async (cluster) => {
    const { primary, replica, other: witness, write } = cluster;
    await loseState(replica);
    await write();
    await primary.waitForStatus(({ quorum }) => quorum.k === 0);
    const losses: readonly Loss[] = (await primary.json("why")).losses;
    assert.equal(losses.find(({ node }) => node === witness.id)?.then, "writes_down");
    await replica.xenon(`join --replace ${replica.id} --yes`);
  },
);

layoutTest("2+witness", "the reports describe suspended writes", async (cluster) => {
  const { primary, replica, retire } = cluster;
  replica.host.losePower();
  retire(replica);
  const host = await newHost(cluster, replica);
  const joining = host.xenon(`join --replace ${replica.id} --yes`);
  await primary.waitForStatus(({ readOnly, reduced }) => readOnly?.suspended && reduced);
  const { stdout } = await primary.run("why -o json");
  assert.match(stdout, /writes_suspended/);
  assert.doesNotMatch(stdout, /read-write|may exist only/);
  await joining;
});

layoutTest("2+witness", "status --wait fails while one server is left", async (cluster) => {
  const { primary, replica, retire } = cluster;
  replica.host.losePower();
  retire(replica);
  const host = await newHost(cluster, replica);
  void host.run(`join --replace ${replica.id} --yes`);
  await primary.waitForStatus(({ members }) => !members.includes(replica.id));
  host.host.losePower();
  retire(host);
  await primary.run(`cluster remove ${host.id}`);
  await primary.waitForStatus(({ members, readOnly }) =>
    members.length === 2 && readOnly?.suspended
  );
  await primary.refusal("status --wait --timeout 10");
  await (await newHost(cluster, replica)).xenon("join --yes");
  await primary.xenon("status --wait");
});

layoutTest("2+witness", "already_voter: a new host replaces the dead server", async (cluster) => {
  const { primary, replica, retire } = cluster;
  replica.host.losePower();
  retire(replica);
  await cluster.leaderKnowsOf([replica]);
  const refusal = await primary.refusal(`join --replace ${replica.id} --yes`);
  const [, invite = "", join = ""] = /run (xenon invite HOST) here, and (.*) on that new host/
    .exec(refusal) ?? assert.fail(refusal);
  const host = await newHost(cluster, replica);
  await primary.xenon(invite.replace("HOST", host.host.address));
  await host.xenon(`${join} --yes`);
});

/** Site b is lost. The successor of its first server loses power once that server is removed. */
async function openVacancy(cluster: AssembledCluster) {
  const { primary, zone, retire } = cluster;
  const [first, second] = zone("b") as [Member, Member];
  for (const member of [first, second]) member.host.losePower();
  await primary.waitForStatus(({ reduced }) => reduced);
  retire(first);
  const interrupted = await newHost(cluster, first);
  const joining = interrupted.run(`join --replace ${first.id} --yes`);
  while ((await primary.status())?.members.includes(first.id)) await pause(1);
  interrupted.host.losePower();
  await joining;
  assert.equal((await primary.status())?.members.length, 4);
  return { interrupted, second };
}

layoutTest("2+2+witness", "vacancy_open: the host takes the open place", async (cluster) => {
  const { interrupted, second } = await openVacancy(cluster);
  cluster.retire(interrupted);
  const host = await newHost(cluster, second);
  assert.match(
    await host.refusal(`join --replace ${second.id} --yes`),
    /run xenon join without --replace to take that place/,
  );
  await host.xenon("join --yes");
  await replace(cluster, second);
});

layoutTest("2+2+witness", "vacancy_open: the earlier replacement is repeated", async (cluster) => {
  const { interrupted, second } = await openVacancy(cluster);
  const host = await newHost(cluster, second);
  const command = `join --replace ${second.id} --yes`;
  assert.match(await host.refusal(command), /repeat xenon join on its host/);
  await interrupted.startAgent();
  await interrupted.xenon("join --yes");
  cluster.retire(second);
  await host.xenon(command);
});

layoutTest("2+2+witness", "vacancy_open: a reinstalled host waits for another", async (cluster) => {
  const { interrupted, second } = await openVacancy(cluster);
  cluster.retire(interrupted);
  await loseState(second);
  await second.waitForStatus(({ leader }) => leader !== "");
  const command = `join --replace ${second.id} --yes`;
  assert.match(await second.refusal(command), /join another host, and then repeat this command/);
  await (await newHost(cluster, interrupted)).xenon("join --yes");
  await second.xenon(command);
});

layoutTest("2+witness", "writes_suspended: a lower minimum resumes the writes", async (cluster) => {
  const { primary, replica, retire, advised, write } = cluster;
  replica.host.losePower();
  retire(replica);
  const host = await newHost(cluster, replica);
  // The new server cannot replicate yet, as during a long copy.
  const source = primary.mysql.server!;
  const logIn = source.logIn.bind(source);
  source.logIn = (login, from) => {
    if (from === host.host.address) throw new ServerError(2003, "Cannot connect");
    return logIn(login, from);
  };
  const joining = host.run(`join --replace ${replica.id} --yes`);
  await primary.waitForStatus(({ readOnly, reduced }) => readOnly?.suspended && reduced);
  const why = (await primary.run("why")).stdout;
  const command = /them now, .* run "(.*)" on the primary/.exec(why)?.[1] ?? assert.fail(why);
  await primary.xenon(`${command} --yes`);
  await write();
  assert.equal(await primary.waitCount(), 0);
  source.logIn = logIn;
  const { code, stderr } = await joining;
  assert.equal(code, 0, stderr);
  assert.equal(await primary.waitCount(), 1);
  await primary.xenon(`${(await advised(primary, "minimums_differ")).fix} --yes`);
});

clusterTest("the learner of a failed join is removed", async (cluster) => {
  const { primary, startHost, retire } = cluster;
  const learner = await startHost();
  retire(learner);
  const adding = primary.xenon(`cluster add ${learner.id}`);
  await waitFor(async () => (await primary.status())?.idle.includes(learner.id), "no learner");
  learner.host.losePower();
  await adding;
  const { advice } = await primary.json("why");
  const fixes = advice.filter(({ name }: { name: string }) => name === "host_replacement")
    .map(({ fix }: { fix: string }) => fix);
  assert.deepEqual(fixes, [`xenon cluster remove ${learner.id}`]);
  await primary.xenon(fixes.join());
});

layoutTest(
  "2+witness",
  "a dry run of join lists the steps and changes nothing",
  async (cluster) => {
    const { primary, replica, retire } = cluster;
    replica.host.losePower();
    retire(replica);
    const host = await newHost(cluster, replica);
    const path = joinProgressPath(host.configPath);
    const before = [Deno.readTextFileSync(path), (await primary.status())?.epoch];
    assert.match(await host.refusal("join --dry-run"), /next: .*join --replace/);
    const command = `join --replace ${replica.id} --yes`;
    assert.match(await host.xenon(`${command} --dry-run`), /suspend.*\n.*remove.*\n.*add/);
    assert.deepEqual([Deno.readTextFileSync(path), (await primary.status())?.epoch], before);
    const { code, stdout, stderr } = await host.run(command);
    assert.equal(code, 0, stderr);
    assert.equal(stderr.split("rejects writes").length, 2, stderr);
    assert.ok((stderr + stdout).trimEnd().split("\n").length <= 10, stderr + stdout);
  },
);

for (const isInPlace of [false, true]) {
  const whose = isInPlace ? "its own" : "a new";
  layoutTest("2+witness", `a conflict on ${whose} host keeps the old member`, async (cluster) => {
    const { primary, replica, retire } = cluster;
    if (isInPlace) await loseState(replica);
    else {
      replica.host.losePower();
      retire(replica);
    }
    const host = isInPlace ? replica : await newHost(cluster, replica);
    const { variables } = host.mysql.server!;
    const own = variables.get("server_id")!;
    const setServerId = async (id: string | number) => {
      await host.stopAgent("SIGKILL");
      variables.set("server_id", `${id}`);
      await host.startAgent();
    };
    await setServerId(primary.number);
    const command = `join --replace ${replica.id} --yes`;
    assert.match(await host.refusal(`${command} --dry-run`), /both have server_id/);
    assert.match(await host.refusal(command), /both have server_id/);
    const status = await primary.status();
    assert.ok(status?.voters.includes(replica.id) && !status.readOnly);
    await setServerId(own);
    await host.xenon(command);
  });
}

/** The refusal must come before the suspension and the removal. */
async function refusesEarly(cluster: AssembledCluster, host: Member, reason: RegExp) {
  const { primary, replica } = cluster;
  const command = `join --replace ${replica.id} --yes`;
  assert.match(await host.refusal(`${command} --dry-run`), reason);
  assert.match(await host.refusal(command), reason);
  const status = await primary.status();
  assert.ok(status?.voters.includes(replica.id) && !status.readOnly);
}

layoutTest("2+witness", "a closed port keeps the old member", async (cluster) => {
  const { primary, replica, other: witness, retire } = cluster;
  replica.host.losePower();
  retire(replica);
  const host = await newHost(cluster, replica);
  const { network } = host.host;
  const find = network.find.bind(network);
  const close = (from: Member, to: Member, port: number) => {
    network.find = (address) => {
      const isClosed = "port" in address && address.host === to.host.address &&
        address.port === port && currentProcess().host === from.host;
      return isClosed ? undefined : find(address);
    };
  };
  close(host, primary, mysqlPort);
  await refusesEarly(cluster, host, /cannot log in to MySQL on (db1|192.0.2.1)/);
  close(primary, host, mysqlPort);
  await refusesEarly(cluster, host, /cannot log in to MySQL on (db4|192.0.2.4)/);
  close(witness, host, 8801);
  await refusesEarly(cluster, host, /cannot call the agent of (db4|192.0.2.4)/);
  network.find = find;
  await host.xenon(`join --replace ${replica.id} --yes`);
});
