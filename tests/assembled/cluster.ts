/**
 * Real agents and the real commands in this process, on fake hosts with fake MySQL servers.
 *
 *     clusterTest("disabled", async ({ replica, follow }) => {
 *       await replica.xenon("raft disable");
 *       await follow(replica, "disabled");
 *     });
 */
import assert from "node:assert/strict";
import type { Advice } from "../../agent/diagnosis/cluster/advice.ts";
import { assessWithAdvice } from "../../agent/diagnosis/cluster/assessment.ts";
import { clusterIsHealthy } from "../../agent/diagnosis/cluster/conditions.ts";
import { newestOf, type StatusResult } from "../../agent/diagnosis/cluster/gather.ts";
import { decodeKeys, fromReleased, type Released } from "../../agent/schemas/released_keys.ts";
import { probeMs } from "../../sandbox/agent_client.ts";
import { assertSafe } from "../../sandbox/safety.ts";
import type { FakeNetwork } from "../fakes/hosts/network.ts";
import { withFakeHosts } from "../fakes/hosts/runtime.ts";
import { type Layout, layouts } from "./layouts.ts";
import { Member, type Settings } from "./member.ts";
import { waitFor } from "./wait.ts";
import { Workload } from "./workload.ts";

type Test<T = unknown> = (cluster: AssembledCluster) => Promise<T>;
/** Additions to a member's first configuration. */
type Setup = (member: Member) => Settings;

export function clusterTest(name: string, test: Test, setup?: Setup): void {
  Deno.test(name, async () => void await withCluster(test, setup));
}

/** Like `clusterTest`, with other members than three servers. */
export function layoutTest(layout: Layout, name: string, test: Test, setup?: Setup): void {
  Deno.test(`${layout}: ${name}`, async () => void await withCluster(test, setup, layout));
}

/** Runs `test` on a new cluster. Afterwards no advice may remain, and no write may be lost. */
export function withCluster<T>(
  test: Test<T>,
  setup: Setup = () => ({}),
  layout: Layout = "3",
): Promise<T> {
  return withFakeHosts(async (network) => {
    const cluster = new AssembledCluster(network, layout, setup);
    const { hosts } = cluster;
    const unsupported = () => [...new Set(hosts.flatMap(({ mysql }) => [...mysql.unsupported]))];
    try {
      await cluster.start();
      const result = await test(cluster);
      await cluster.assertRecovered();
      assert.equal(unsupported().length, 0, "The fake server lacks statements");
      return result;
    } catch (cause) {
      const logs = hosts.map((member) => member.log().split("\n").slice(-12).join("\n"));
      throw new Error(["The cluster's logs:", ...logs, ...unsupported()].join("\n"), { cause });
    } finally {
      for (const { host } of hosts) host.killAll();
    }
  });
}

/** The members are named after their roles at the start of the test. */
export class AssembledCluster {
  readonly primary: Member;
  readonly replica: Member;
  /** All members but the primary, including a witness. */
  readonly replicas: readonly Member[];
  readonly #network: FakeNetwork;
  readonly #setup: Setup;
  readonly #hosts: Member[] = [];
  readonly #members: Member[] = [];
  readonly #acknowledged: string[] = [];
  #workload: Workload | null = null;

  constructor(network: FakeNetwork, layout: Layout = "3", setup: Setup = () => ({})) {
    this.#network = network;
    this.#setup = setup;
    const [primary, ...replicas] = layouts[layout].map((settings) => this.#install(settings));
    this.primary = primary!;
    this.replica = replicas[0]!;
    this.replicas = replicas;
  }

  /** The third member. */
  get other(): Member {
    return this.replicas[1] ?? assert.fail("This layout has two members");
  }

  /** Those that must be healthy voters at the end. `startHost` and `retire` change this list. */
  get members(): readonly Member[] {
    return this.#members;
  }

  /** The members that are no witness. */
  get servers(): readonly Member[] {
    return this.members.filter(({ isWitness }) => !isWitness);
  }

  /** The members, and the hosts that were retired. */
  get hosts(): readonly Member[] {
    return this.#hosts;
  }

  async start(): Promise<void> {
    for (const { mysql } of this.servers) mysql.start();
    await Promise.all(this.members.map((member) => member.startAgent()));
    await this.primary.xenon(`cluster add ${this.replicas.map(({ id }) => id)}`);
    assert.equal((await this.healthy()).id, this.primary.id);
    await this.write();
  }

  async assertRecovered(): Promise<void> {
    await this.healthy();
    await this.#workload?.stop();
    await this.write();
    const logs = () => this.servers.map(({ mysql }) => mysql.storage.writes);
    const last = this.#acknowledged.at(-1)!;
    await waitFor(() => logs().every((log) => log.has(last)), "a replica does not catch up");
    const writes = [
      ...this.#acknowledged,
      ...this.#workload?.acknowledged.map(({ sql }) => sql) ?? [],
    ];
    for (const log of logs()) {
      assertSafe(writes.every((sql) => log.has(sql)), "a write is lost");
      assertSafe(logs().every((other) => log.isSubsetOf(other)), "the servers' data differs");
    }
  }

  /** Starts the agent of a new host with an empty server. The test must add it or retire it. */
  readonly startHost = async (settings: Settings = {}): Promise<Member> => {
    const member = this.#install(settings);
    if (!member.isWitness) {
      member.mysql.start();
      // Its agent turns super_read_only off for a moment, to install the plugins.
      this.#workload?.writeOn(member, "application");
    }
    await member.startAgent();
    return member;
  };

  /** The cluster must recover without this host, which is not stopped. */
  readonly retire = (member: Member): void => {
    this.#members.splice(0, Infinity, ...this.members.filter((one) => one !== member));
  };

  /** The members with this `raft.zone`. */
  readonly zone = (name: string): readonly Member[] =>
    this.members.filter(({ zone }) => zone === name);

  /** Cuts the network between two groups, by default between one and all other hosts, until `heal`. */
  readonly partition = (
    one: readonly Member[],
    other: readonly Member[] = this.hosts.filter((member) => !one.includes(member)),
  ): void => this.#network.partition(one.map(({ host }) => host), other.map(({ host }) => host));

  /** These hosts lose 30% of the agents' packets to and from other members, and no other host does. */
  readonly losePackets = (members: readonly Member[]): void =>
    this.#network.losePackets(members.map(({ host }) => host), this.hosts.map(({ host }) => host));

  readonly heal = (): void => this.#network.heal();

  /** Starts clients that write on these servers until the end of the test. */
  readonly startWorkload = async (servers = this.servers): Promise<Workload> => {
    assert.equal(this.#workload, null, "A workload is running");
    const workload = this.#workload = new Workload();
    for (const server of servers) workload.writeOn(server);
    await workload.writes();
    return workload;
  };

  /** Commits a transaction on the current primary. */
  readonly write = async (): Promise<void> => {
    const sql = `INSERT shop.t VALUES ('${crypto.randomUUID()}')`;
    await (await this.writable()).sql(sql);
    this.#acknowledged.push(sql);
  };

  /** Waits until one of these members is the writable primary. */
  readonly writable = (among = this.members): Promise<Member> =>
    waitFor(async () => {
      const answers = await Promise.all(among.map((member) => member.isWritable(probeMs)));
      return among[answers.indexOf(true)];
    }, "there is no primary");

  /** Waits until all members vote and `xenon why` has no advice, except to add a third. Returns the primary. */
  readonly healthy = async (): Promise<Member> => {
    const losses = Math.floor((this.members.length - 1) / 2);
    await waitFor(async () => {
      const state = await this.#gather();
      return clusterIsHealthy(state) === null && state.view?.tolerance.losses === losses &&
        assessWithAdvice(state).advice.every(({ name }) => losses === 0 && name === "voters_few");
    }, () => this.#explain("the cluster is not healthy"));
    return await this.writable();
  };

  /** Waits until the first primary has learned that these members are unhealthy, which takes a heartbeat. */
  readonly leaderKnowsOf = (members: readonly Member[]): Promise<unknown> =>
    this.primary.waitForStatus(({ margin: { reasons } }) =>
      members.every(({ id }) => reasons.some(({ node }) => node === id))
    );

  /** Waits until `xenon why` prints this advice about the member. */
  readonly advised = (member: Member, name: string): Promise<Advice> =>
    this.#find(member, name, () => true);

  /** Waits until this advice has a command or statements, and runs them. */
  readonly follow = async (member: Member, name: string): Promise<Advice> => {
    const advice = await this.#find(member, name, ({ fix, sql }) => fix ?? sql);
    const host = this.hosts.find(({ id }) => id === advice.on) ?? member;
    if (advice.sql) await host.sql(...advice.sql.split("; "));
    for (const command of advice.fix?.split(" && ") ?? []) {
      const isForced = command.includes("--allow-data-loss");
      await host.xenon(
        isForced ? `${command} --cluster ${(await host.status())?.cluster}` : command,
      );
    }
    return advice;
  };

  /** The host on which `xenon why` runs. */
  get #observer(): Member {
    return this.members[2] ?? this.members.at(-1)!;
  }

  #install(settings: Settings): Member {
    const member = new Member(this.#network, this.hosts.length + 1);
    member.editConfig({ ...settings, ...this.#setup(member) });
    this.#hosts.push(member);
    this.#members.push(member);
    return member;
  }

  #find(member: Member, name: string, accepts: (advice: Advice) => unknown): Promise<Advice> {
    const matches = (one: Advice) => one.node === member.id && one.name === name && accepts(one);
    return waitFor(async () => {
      // The command costs too much for each poll.
      if (!assessWithAdvice(await this.#gather()).advice.some(matches)) return null;
      const advice: Released<Advice>[] = (await this.#observer.json("why")).advice;
      return fromReleased(advice).find(matches);
    }, () => this.#explain(`no advice ${name} for ${member.id}`));
  }

  async #gather() {
    const nodes = await Promise.all(this.members.map(async (member): Promise<StatusResult> => {
      const { id, agent } = member;
      const status = await member.status(probeMs);
      if (status !== null) return { id, ok: decodeKeys(status) };
      return { id, failed: { kind: agent.isAlive ? "timeout" : "refused", message: "" } };
    }));
    return { nodes, view: newestOf(nodes) };
  }

  async #explain(problem: string): Promise<string> {
    return `${problem}\n${(await this.#observer.run("why")).stdout}`;
  }
}
