/**
 * A cluster of namespace hosts with a virtual IP, and this process as a client in their network.
 */
import { probeMs } from "../../../lab/agent_client.ts";
import { poll } from "../../../lab/lab.ts";
import { type Account, tableName } from "../../../lab/workload.ts";
import { largeRowsTable, largeRowsTableName } from "../../../bench/heavy_load.ts";
import { probesName } from "../../../bench/watchers.ts";
import { describeResult, type ProcessResult, succeeded } from "../../../lib/process.ts";
import type { HostNetwork } from "./hosts.ts";
import type { Member } from "./hosts_member.ts";

const upMs = 30_000;
const formMs = 30_000;
const commandMs = 30_000;
const statementMs = 5_000;

export abstract class Cluster<Node extends Member = Member> implements AsyncDisposable {
  readonly network: HostNetwork;
  readonly address: string;
  readonly account: Account = { user: "writer", password: newSecret() };
  abstract readonly nodes: readonly Node[];

  constructor(network: HostNetwork) {
    this.network = network;
    this.address = network.virtual.four;
  }

  /** Kills all processes on the hosts, and removes the hosts. */
  abstract [Symbol.asyncDispose](): Promise<void>;

  /** Waits for a writable primary other than `except`; fails on a timeout. */
  async leader(deadlineMs: number, except?: Node): Promise<Node> {
    const found = await poll(deadlineMs, async () => {
      const open = await Promise.all(this.nodes.map((node) => node.open(probeMs)));
      return this.nodes.find((node, index) => open[index] && node !== except) ?? null;
    });
    if (found !== undefined) return found;
    throw new Deno.errors.TimedOut(
      `Cannot find a leader within ${deadlineMs} ms: ${await this.sentences()}`,
    );
  }

  /**
   * Waits until one node is the primary and all others replicate from it. After a rebuild or a
   * power loss, a server's vote counts fully only once it has caught up.
   */
  async whole(deadlineMs: number): Promise<boolean> {
    const whole = await poll(deadlineMs, async () => {
      const statuses = await Promise.all(this.nodes.map((node) => node.status(probeMs)));
      const [leading, ...more] = statuses.filter((status) => status?.role === "LEADER");
      const following = statuses.filter((status) =>
        status?.role === "FOLLOWER" && status.mysql.receiverRunning &&
        status.mysql.applierRunning && status.leader === leading?.id &&
        !status.sentence.includes("uncertain")
      );
      const others = this.nodes.length - 1;
      const all = leading?.voters.length === this.nodes.length &&
        leading.margin.reasons.every(({ name }) => name !== "list_unsettled");
      return all && more.length === 0 && following.length === others ? true : null;
    });
    return whole ?? false;
  }

  /** The status message of each node. */
  async sentences(): Promise<string> {
    const statuses = await Promise.all(this.nodes.map((node) => node.status(probeMs)));
    return this.nodes.map(({ id }, index) => {
      const status = statuses[index];
      return `${id} ${status?.role ?? "?"}: ${status?.sentence ?? "no answer"}`;
    }).join("\n");
  }

  /** Runs `cluster add` once all agents respond, and creates a table for writes. */
  protected async form(): Promise<void> {
    const healthy = await Promise.all(
      this.nodes.map((node) => poll(upMs, async () => await node.healthy() ? true : null)),
    );
    if (healthy.includes(undefined)) throw new Deno.errors.TimedOut("an agent does not respond");
    const [first, ...others] = this.nodes;
    const names = others.map(({ id }) => id).join(",");
    // Agents respond before their first poll, so early refusals are expected.
    let last: ProcessResult | undefined;
    const formed = await poll(formMs, async () => {
      last = await first?.xenon(["cluster", "add", names], commandMs);
      return last !== undefined && succeeded(last) ? true : null;
    });
    if (formed !== true && last !== undefined) throw new Error(describeResult(last));
    await this.#createTable(await this.leader(formMs));
  }

  async #createTable(leader: Member): Promise<void> {
    const { user, password } = this.account;
    await using connection = await leader.root(statementMs);
    const statements = [
      `CREATE DATABASE ${tableName.replace(/\..*/, "")}`,
      `CREATE TABLE ${tableName} (number BIGINT NOT NULL PRIMARY KEY)`,
      `CREATE TABLE ${probesName} (number BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY)`,
      `CREATE USER ${user} IDENTIFIED BY '${password}'`,
      `GRANT SELECT, INSERT ON ${tableName} TO ${user}`,
      `GRANT INSERT ON ${probesName} TO ${user}`,
      largeRowsTable,
      `GRANT INSERT ON ${largeRowsTableName} TO ${user}`,
    ];
    for (const sql of statements) await connection.query(sql, { deadlineMs: statementMs });
  }
}

/** Letters and digits only, because it is used in option files and SQL. */
export function newSecret(): string {
  return crypto.getRandomValues(new Uint8Array(16)).toHex();
}
