/**
 * A local three-member Group Replication, the baseline for xenon's failover times. It is tuned for
 * speed: an unreachable member is expelled as soon as it is detected, after five seconds.
 */
import { formatEndpoint, parseEndpoint } from "../agent/config/endpoint.ts";
import { waitFor } from "../sandbox/wait.ts";
import type { Host } from "../tests/lab/hosts/network.ts";
import { Locator, type Target } from "../sandbox/locator.ts";
import { type Account, workloadSchema } from "../sandbox/workload.ts";
import type { Connection } from "../mysql/client/client.ts";
import { DatabaseError } from "../mysql/client/client_error.ts";
import {
  connectAsRoot,
  createSandbox,
  findFreePorts,
  openForWrites,
  removeSandbox,
  type Sandbox,
  startSandbox,
} from "../sandbox/sandbox.ts";
import { pause } from "../lib/real_clock.ts";

const memberCount = 3;
const startMs = 600_000;
const joinMs = 60_000;
const statementMs = 5_000;
const answerMs = 200;
const askEveryMs = 10;

export interface GroupOptions {
  readonly mysqld: string;
  readonly cacheDirectory: string;
  /** A data directory to copy; see tests/lab/profile/data_sets.ts. Default: an empty one. */
  readonly template?: string | undefined;
  /** Extra [mysqld] lines for every server. */
  readonly serverLines?: readonly string[];
  /** One for each member. Default: all run on the loopback interface. */
  readonly hosts?: readonly Host[];
}

/** A single-primary group with a test table. */
export class GroupLab implements AsyncDisposable {
  readonly account: Account = {
    user: "writer",
    password: crypto.getRandomValues(new Uint8Array(16)).toHex(),
  };
  readonly #directory = Deno.makeTempDirSync({ prefix: "xenon-group-" });
  readonly #members: Sandbox[] = [];

  static async open(options: GroupOptions): Promise<GroupLab> {
    const lab = new GroupLab();
    try {
      await lab.#open(options);
      return lab;
    } catch (error) {
      await lab[Symbol.asyncDispose]();
      throw error;
    }
  }

  get members(): readonly Sandbox[] {
    return this.#members;
  }

  /** The writable member. Throws on timeout. */
  async primary(): Promise<Sandbox> {
    const found = await waitFor(async () => {
      const open = await Promise.all(this.#members.map(takesWrites));
      return this.#members.find((_, index) => open[index]) ?? null;
    }, "The group has no primary");
    return found;
  }

  /** Switches over to another member. */
  async switchOver(): Promise<void> {
    const primary = await this.primary();
    const next = this.#members.find((member) => member !== primary);
    if (next === undefined) return;
    const uuid = await ask(next, "SELECT @@GLOBAL.server_uuid AS said");
    await ask(primary, `SELECT group_replication_set_as_primary('${uuid}') AS said`, joinMs);
  }

  /** Restarts dead members and waits until all are ONLINE. */
  async heal(): Promise<void> {
    const primary = await this.primary();
    for (const member of this.#members) {
      if (await member.server.identify() === null) {
        await startSandbox(member, { deadlineMs: startMs });
      }
    }
    await waitFor(async () => {
      const sql = "SELECT COUNT(*) AS said FROM performance_schema.replication_group_members " +
        "WHERE MEMBER_STATE = 'ONLINE'";
      if (await ask(primary, sql) === String(memberCount)) return true;
      for (const member of this.#members) if (member !== primary) await rejoin(member);
      return null;
    }, "Not all members rejoined the group");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#members.map(removeSandbox));
    Deno.removeSync(this.#directory, { recursive: true });
  }

  async #open({ serverLines = [], hosts, ...source }: GroupOptions): Promise<void> {
    const ports = findFreePorts(2 * memberCount);
    const addressOf = (index: number) => hosts?.[index]?.address ?? "127.0.0.1";
    const seeds = ports.slice(memberCount).map((port, index) =>
      formatEndpoint({ host: addressOf(index), port })
    );
    const group = crypto.randomUUID();
    for (const [index, address] of seeds.entries()) {
      const sandbox = await createSandbox({
        ...source,
        directory: `${this.#directory}/${index + 1}`,
        serverId: index + 1,
        port: ports[index] ?? 0,
        bindAddress: addressOf(index),
        extraLines: [...groupLines(group, address, seeds), ...serverLines],
      });
      const member = hosts?.[index]?.server(sandbox, `${sandbox.directory}-bin`) ?? sandbox;
      this.#members.push(member);
      await startSandbox(member, { deadlineMs: startMs });
      await openForWrites(member);
      await tell(member, [
        "SET sql_log_bin=0",
        "CREATE USER joiner@'%' IDENTIFIED BY 'joins'",
        "GRANT REPLICATION SLAVE, CONNECTION_ADMIN, BACKUP_ADMIN, GROUP_REPLICATION_STREAM " +
        "ON *.* TO joiner@'%'",
        "CHANGE REPLICATION SOURCE TO SOURCE_USER='joiner', SOURCE_PASSWORD='joins' " +
        "FOR CHANNEL 'group_replication_recovery'",
        ...index === 0 ? ["SET GLOBAL group_replication_bootstrap_group=ON"] : [],
        "START GROUP_REPLICATION",
        "SET GLOBAL group_replication_bootstrap_group=OFF",
      ], joinMs);
      if (index === 0) await this.#createTables(member);
    }
    await this.heal();
  }

  async #createTables(primary: Sandbox): Promise<void> {
    await this.primary();
    await tell(primary, workloadSchema(this.account));
  }
}

/** Polls every member for writability, as a router would. */
export class GroupLocator extends Locator {
  readonly #members: readonly Sandbox[];
  readonly #asking: Promise<void>[] = [];
  /** The writable members, in the order in which they became writable. */
  readonly #writable = new Map<Sandbox, Target>();
  #stopped = false;

  constructor(members: readonly Sandbox[]) {
    super([]);
    this.#members = members;
  }

  override start(): void {
    this.#asking.push(...this.#members.map((member) => this.#watch(member)));
  }

  override best(): Target | null {
    return [...this.#writable.values()].at(-1) ?? null;
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#asking);
  }

  /**
   * Prefers the member that became writable last, because a former primary may still claim to be.
   */
  async #watch(member: Sandbox): Promise<void> {
    const { bindAddress: host, port } = member;
    let connection: Connection | null = null;
    while (!this.#stopped) {
      let open = false;
      try {
        connection ??= await connectAsRoot(member, answerMs);
        open = await isOpen(connection);
      } catch (error) {
        if (!(error instanceof DatabaseError)) throw error;
        connection?.destroy();
        connection = null;
      }
      if (open) this.#writable.set(member, { host, port, name: `${host}:${port}` });
      else this.#writable.delete(member);
      await pause(askEveryMs);
    }
    await connection?.close();
  }
}

function groupLines(group: string, address: string, seeds: readonly string[]): readonly string[] {
  const hostOf = (endpoint: string) => parseEndpoint(endpoint)?.host;
  return [
    "skip_name_resolve=ON",
    "plugin_load_add=group_replication.so",
    `report_host=${hostOf(address)}`,
    `group_replication_group_name=${group}`,
    `group_replication_local_address=${address}`,
    `group_replication_group_seeds=${seeds.join(",")}`,
    "group_replication_start_on_boot=OFF",
    `group_replication_ip_allowlist=${seeds.map(hostOf).join(",")}`,
    "group_replication_recovery_get_public_key=ON",
    "group_replication_member_expel_timeout=0",
    "group_replication_consistency=BEFORE_ON_PRIMARY_FAILOVER",
  ];
}

/** An expelled or restarted member rejoins with START GROUP_REPLICATION. */
async function rejoin(member: Sandbox): Promise<void> {
  const sql = "SELECT MEMBER_STATE AS said FROM performance_schema.replication_group_members " +
    "WHERE MEMBER_ID = @@GLOBAL.server_uuid";
  const state = await ask(member, sql);
  if (state === "ONLINE" || state === "RECOVERING") return;
  await tell(member, ["STOP GROUP_REPLICATION", "START GROUP_REPLICATION"], joinMs);
}

async function takesWrites(member: Sandbox): Promise<boolean> {
  try {
    await using connection = await connectAsRoot(member, answerMs);
    return await isOpen(connection);
  } catch (error) {
    // A dead or frozen member is not writable.
    if (error instanceof DatabaseError) return false;
    throw error;
  }
}

async function isOpen(connection: Connection): Promise<boolean> {
  const sql = "SELECT @@GLOBAL.super_read_only AS closed";
  const [row] = await connection.query(sql, { deadlineMs: answerMs });
  return Number(row?.["closed"]) === 0;
}

async function ask(member: Sandbox, sql: string, deadlineMs = statementMs): Promise<string> {
  await using connection = await connectAsRoot(member, statementMs);
  const [row] = await connection.query(sql, { deadlineMs });
  return String(row?.["said"]);
}

async function tell(
  member: Sandbox,
  statements: readonly string[],
  deadlineMs = statementMs,
): Promise<void> {
  await using connection = await connectAsRoot(member, statementMs);
  for (const sql of statements) await connection.query(sql, { deadlineMs });
}
