/**
 * MyISAM, ARCHIVE and CSV tables have no crash recovery, so a server may lack their rows although it has
 * the GTIDs. After a start that may have been unclean, a member with such tables is suspect until they
 * equal those of a member that is not.
 */
import { wait, waitUnless } from "../../../../lib/clock.ts";
import { messageOf } from "../../../../lib/text.ts";
import { abbreviateNames } from "../../../../backup/physical/copy_losses.ts";
import { has } from "../../../../mysql/capabilities.ts";
import { Connection } from "../../../../mysql/client/client.ts";
import { DatabaseError, tlsFailed } from "../../../../mysql/client/client_error.ts";
import { loginMsMax } from "../../../../mysql/client/slow_logins.ts";
import { listFileTables } from "../../../../mysql/facts/engines.ts";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { delaySecondsOf, isApplierHeld } from "../../../../mysql/replication/operator_holds.ts";
import { serversOf } from "../../../../raft/model/quorum.ts";
import { tableLabel } from "../../../../mysql/verify/table.ts";
import { requireVersion } from "../../../../mysql/version.ts";
import { isLeading } from "../../../../raft/model/state.ts";
import { parseEndpoint } from "../../../config/endpoint.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import type { Suspicion, TableCheck } from "../../../schemas/verify.ts";
import type { Context } from "../../context.ts";
import { statusOrNull } from "../../peer_calls.ts";
import { copyAccount } from "../copies/clone_donor.ts";
import { createCopyCalls } from "../copies/copy_calls.ts";
import type { SuspicionTracker } from "../verify/suspicion.ts";
import { unloggedOf } from "../verify/unlogged_record.ts";
import type { Repair } from "./repair.ts";

export interface TableCheckOptions {
  readonly context: Context;
  readonly suspicion: SuspicionTracker;
  readonly replica: Pick<Repair, "server" | "pauseApplier">;
  /** Whether this agent has seen the previous process shut down cleanly. */
  readonly stoppedCleanly: () => boolean;
}

const callMs = 5_000;
const longPauseMs = 600_000;
const retryMs = { min: 2_000, max: 30_000 };

export class TableChecks {
  readonly #options: TableCheckOptions;
  #deciding = false;
  #running: { readonly key: string; readonly abort: AbortController } | null = null;
  /** The files of this primary were found sound, in this run of its server. */
  #isSound = false;
  #retry = { key: "", at: 0, ms: retryMs.min };

  constructor(options: TableCheckOptions) {
    this.#options = options;
  }

  /** The server has started, and it is not known yet whether it has such tables. */
  get isDeciding(): boolean {
    return this.#deciding;
  }

  /** For the status, by which other members decide whether to trust these tables. */
  get suspicion(): Suspicion | null {
    const { context, suspicion: { current } } = this.#options;
    if (!this.#deciding) return current;
    const serverUuid = context.facts()?.serverUuid ?? "";
    const none = { serverUuid, changedAt: 0, settings: [], skipping: false, differs: false };
    const tables = { ...current?.tables, ...context.store.current.memory.uncheckedTables };
    return { ...none, ...current, tables };
  }

  stop(): void {
    this.#running?.abort.abort();
  }

  /** The facts without the setting that a repair has made. */
  withoutOwnSetting(facts: ServerFacts | null): ServerFacts | null {
    if (facts === null || !this.#options.suspicion.current?.tables?.skipped) return facts;
    return { ...facts, skipSettings: facts.skipSettings.filter((one) => !isExecMode(one)) };
  }

  /** Evaluates one poll. Null means that MySQL did not respond. */
  observe(facts: ServerFacts | null): void {
    const { context: { clock }, suspicion } = this.#options;
    if (facts === null || this.#deciding) return;
    if (this.#needsDecision(facts)) return void this.#decide(facts);
    const { tables } = suspicion.current ?? {};
    const key = tables && !tables.byVerification ? this.#situation(facts) : null;
    if (this.#running !== null) return void (this.#running.key === key || this.stop());
    if (key === null || this.#retry.key === key && clock.now() < this.#retry.at) return;
    const abort = new AbortController();
    const startedAt = clock.now();
    this.#running = { key, abort };
    this.#check(facts, abort.signal).catch((error) => {
      if (!abort.signal.aborted) suspicion.explainTables({ text: messageOf(error) });
    }).finally(() => {
      const ms = this.#retry.key === key ? Math.min(2 * this.#retry.ms, retryMs.max) : retryMs.min;
      // A long attempt that has failed is not repeated at once.
      const tookMs = Math.min(clock.now() - startedAt, longPauseMs);
      this.#retry = { key, at: clock.now() + Math.max(ms, tookMs), ms };
      this.#running = null;
    });
  }

  #needsDecision({ serverUuid, startedAt = 0 }: ServerFacts): boolean {
    const { serverRun, uncheckedTables } = this.#options.context.store.current.memory;
    return Boolean(uncheckedTables) || serverRun?.serverUuid !== serverUuid ||
      serverRun.startedAt !== startedAt;
  }

  async #decide(facts: ServerFacts): Promise<void> {
    const { serverUuid, startedAt = 0, version } = facts;
    const { context, suspicion, stoppedCleanly } = this.#options;
    const { serverRun, uncheckedTables } = context.store.current.memory;
    // Without a rewind, a new UUID means new data.
    const isUnclean = serverRun?.serverUuid === serverUuid && !stoppedCleanly();
    // A delayed replica cannot be compared, and its join is no reason to suspect it for ever.
    const mayBeUnclean = uncheckedTables
      ? !(isOnlyJoined(uncheckedTables) && delaySecondsOf(facts) > 0)
      : isUnclean;
    this.#deciding = mayBeUnclean;
    this.#isSound = false;
    this.stop();
    try {
      if (mayBeUnclean && (await listFileTables({ version, query: context.query })).length > 0) {
        // A verification that began before this start must not end the suspicion.
        const again = suspicion.current?.tables?.byVerification && { byVerification: false };
        await suspicion.recordTables(serverUuid, { ...uncheckedTables, ...again });
      }
      // A join may have asked for a check meanwhile.
      const isCurrent = context.store.current.memory.uncheckedTables === uncheckedTables;
      const done = isCurrent && { uncheckedTables: null };
      await context.store.remember({ serverRun: { serverUuid, startedAt }, ...done });
    } catch (error) {
      context.log.write(
        "warning",
        `Cannot list the tables outside InnoDB: ${messageOf(error)}`,
        {},
      );
      await wait(context.clock, retryMs.min);
    }
    if (this.#deciding) context.pollNow();
    this.#deciding = false;
  }

  /** A running check ends when this changes. Null if none is possible. */
  #situation(facts: ServerFacts): string | null {
    const { state: read, jobs } = this.#options.context;
    const state = read();
    const run = `${state.durable.term} ${facts.startedAt}`;
    if (jobs().controlReason !== null) return null;
    if (isLeading(state)) return `primary ${run}`;
    if (state.role !== "follower" || state.leader === null || state.invalid) return null;
    const waits = facts.replication === null || isApplierHeld(facts) || delaySecondsOf(facts) > 0;
    return waits ? null : `${state.leader.id} ${run}`;
  }

  async #check(facts: ServerFacts, signal: AbortSignal): Promise<void> {
    const { context, suspicion } = this.#options;
    const { self, peers, store, state } = context;
    const ids = store.current.durable.membership?.members.map(({ id }) => id) ?? [];
    const statuses = await Promise.all(
      ids.filter((id) => id !== self).map((id) => statusOrNull(peers, id, callMs)),
    );
    const others = statuses.filter((status) => status !== null)
      .filter(({ mysql }) => mysql.state === "ALIVE");
    const repairWith = async (other: NodeStatus): Promise<Repair> => ({
      ...this.#options.replica,
      context,
      signal,
      other: other.id,
      connect: await loginTo(context, other, signal),
      record: (more) => suspicion.recordTables(facts.serverUuid, more),
      progress: (text) => suspicion.explainTables({ text }),
    });
    const comparison = isLeading(state())
      ? this.#comparePrimary(others, repairWith)
      : this.#repairReplica(facts, others, repairWith);
    const isEqual = await comparison.catch(async (error) => {
      // Builds of MySQL 5.7 with yaSSL have only TLS 1.1, which the runtime lacks.
      const lacksTls = error instanceof DatabaseError && error.code === tlsFailed;
      const hasOldServer = others.some(({ mysql }) =>
        !has(requireVersion(mysql.version), "the data dictionary")
      );
      if (!lacksTls || !hasOldServer) throw error;
      await this.#leaveToVerification(facts);
      return false;
    });
    signal.throwIfAborted();
    if (isEqual) await this.#finish(facts, signal);
  }

  /** In a verification, each agent reads its own server. A join alone is no reason to stay suspect. */
  async #leaveToVerification({ serverUuid }: ServerFacts): Promise<void> {
    const { context, suspicion } = this.#options;
    await context.store.remember({ awaitsComparison: serverUuid });
    if (isOnlyJoined(suspicion.current?.tables)) await suspicion.clearTables();
    else await suspicion.recordTables(serverUuid, { byVerification: true });
  }

  /** A replica that has not had an unclean start is enough. Otherwise all must agree. */
  async #comparePrimary(
    others: readonly NodeStatus[],
    repairWith: (other: NodeStatus) => Promise<Repair>,
  ): Promise<boolean> {
    const { context: { self, store }, suspicion } = this.#options;
    const replicas = others.filter(({ leader, mysql }) => leader === self && mysql.receiverRunning);
    const { membership } = store.current.durable;
    const sound = replicas.find(({ suspect }) => suspect === null);
    const absent = (membership === null ? [] : serversOf(membership))
      .find((id) => id !== self && !replicas.some((replica) => replica.id === id));
    if (sound === undefined && absent !== undefined) throw new Error(`${absent} is not connected`);
    const { compareTables, countRows, findDamage } = await import("./repair.ts");
    const repairs = await Promise.all((sound ? [sound] : replicas).map(repairWith));
    const difference = { sound: sound?.id ?? null };
    for (const repair of repairs) {
      // The check locks the tables, so it is repeated only until they are sound.
      const damaged = this.#isSound ? null : await findDamage(repair, "primary");
      this.#isSound = damaged === null;
      const table = damaged ?? await compareTables(repair, "this");
      if (table === null) continue;
      const text = table === "unreadable"
        ? "a table cannot be read, or has stopped the applier of a replica"
        : `${tableLabel(table)} ${damaged ? "is damaged" : "differs"}: ${await countRows(
          table,
          repairs,
        )}`;
      suspicion.explainTables({ text, difference });
      return false;
    }
    return true;
  }

  async #repairReplica(
    facts: ServerFacts,
    others: readonly NodeStatus[],
    repairWith: (other: NodeStatus) => Promise<Repair>,
  ): Promise<boolean> {
    const { context, suspicion } = this.#options;
    const primary = others.find(({ role, promotion }) => role === "LEADER" && promotion === "");
    if (primary === undefined) throw new Error("no primary was ready at the last attempt");
    // This server may have the rows that the primary has lost.
    if (primary.suspect?.tables) throw new Error("those of the primary are not checked either");
    const { compareTables, findDamage, repairTables } = await import("./repair.ts");
    const repair = await repairWith(primary);
    const { tables, extraRows, differs } = suspicion.current ?? {};
    const mayHaveOwnRows = tables?.joined || extraRows || differs || unloggedOf(context) !== null ||
      facts.filters.length > 0 || context.store.current.memory.errant !== "";
    if (mayHaveOwnRows || primary.suspect !== null) {
      const damaged = isOnlyJoined(tables) ? null : await findDamage(repair, "replica");
      if (damaged ?? await compareTables(repair, "other")) await suspicion.recordDifference();
      return true;
    }
    const repaired = await repairTables(repair);
    if (repaired.length === 0) return true;
    const names = abbreviateNames(repaired);
    const message = `Repaired ${names} from ${primary.id}, after an unclean start`;
    context.log.write("warning", message, {});
    context.recordEvent("tables_repaired", message);
    return true;
  }

  async #finish(facts: ServerFacts, signal: AbortSignal): Promise<void> {
    const { context, suspicion, replica: { server } } = this.#options;
    if (suspicion.current?.tables?.skipped) {
      await server.stopSkipping();
      await server.purgeBinaryLogs(facts);
      // The applier would have skipped a missing row of an InnoDB table too.
      await context.store.remember({ awaitsComparison: facts.serverUuid });
      // A poll that still shows the setting would take it for an operator's.
      while (context.facts()?.skipSettings.some(isExecMode) !== false) {
        await waitUnless(signal, context.clock, loginPollMs);
      }
    }
    await suspicion.clearTables();
    context.log.write("info", "The tables outside InnoDB are checked", {});
    context.pollNow();
  }
}

function isOnlyJoined(check: TableCheck | undefined): boolean {
  return check?.joined === true && !check.differ;
}

function isExecMode({ name }: { readonly name: string }): boolean {
  return name.endsWith("_exec_mode");
}

const loginPollMs = 200;

/** With the account for clones, which is created if it is missing or lacks a privilege. */
async function loginTo(
  context: Context,
  { id, mysql }: NodeStatus,
  signal: AbortSignal,
): Promise<Repair["connect"]> {
  const address = parseEndpoint(mysql.endpoint);
  if (address === null) throw new Error(`${id} has no MySQL address`);
  const how = { use: "rows", fresh: true, agent: id } as const;
  const transport = await context.memberTransports.transportTo(address, how);
  const { user, password } = copyAccount(context.secrets);
  const login = { ...address, user, password, transport, connectMs: loginMsMax, signal };
  const connect = () => Connection.connect({ ...login, programName: "xenon-verify" });
  const mayLock = async () => {
    await using connection = await connect();
    const grants = await connection.query("SHOW GRANTS", { deadlineMs: callMs });
    return grants.flatMap(Object.values).join().includes("LOCK TABLES");
  };
  if (!await mayLock().catch(() => false)) await createCopyCalls(context.peers).admit(id);
  return connect;
}
