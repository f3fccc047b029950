/**
 * The steps on each server when xenon adopts existing replication. The primary stays writable, each
 * receiver restarts once, and no session is killed.
 */
import { emptyTransaction, noopCommit, purposeUuid } from "../sql/empty_transaction.ts";
import { dialectOfFacts, type ServerFacts } from "../facts/facts.ts";
import { contains, parse } from "../gtid.ts";
import { semiSyncTimeoutMs } from "../plans/primary_settings.ts";
import {
  enableSemiSync,
  longTimeoutMs,
  type SemiSyncSettings,
  setSemiSync,
  shortTimeoutMs,
  stopOwnChannel,
  tolerateRestarts,
} from "../plans/plan_adopt.ts";
import { type Plan, statement } from "../plans/plan.ts";
import type { ReplicaAccounts } from "../accounts/replica_accounts.ts";
import type { ReplicaName } from "../accounts/replication_account.ts";
import type { StatementRunner } from "./statement_runner.ts";
import type { Sysvars } from "../sql/sysvars.ts";
import { pause, TimeLeft } from "../../lib/real_clock.ts";
import type { TemporaryAccountsParts } from "../accounts/temporary_accounts.ts";
import { whyIneligible } from "../eligibility.ts";
import type { Logins } from "../client/login_probe.ts";
import type { Sessions } from "../client/sessions.ts";
import type { Following, Round } from "../database_types.ts";
import { changeOption, changeSource, type SourceAddress } from "../sql/dialect.ts";
import { flag, integer, rowsOf, text } from "../sql/rows.ts";
import { threadStatement } from "../plans/statements.ts";
import { systemSchemasSql } from "../facts/tables.ts";

export interface AdoptingPrimaryParts extends Pick<TemporaryAccountsParts, "changed"> {
  readonly facts: () => Promise<ServerFacts>;
  readonly accounts: Pick<ReplicaAccounts, "create">;
  readonly leaderSysvars: () => Sysvars;
  /** The plan of the adoption has announced that the channel is removed. */
  readonly onChannelStopped: () => void;
}

const stepMs = 5_000;

/** Every step is idempotent and throws the reason on failure. */
export class AdoptingPrimary {
  readonly #parts: AdoptingPrimaryParts;

  constructor(parts: AdoptingPrimaryParts) {
    this.#parts = parts;
  }

  /** Loads the source plugin and creates the replication accounts, before the replicas reconnect. */
  async prepare(k: number, replicas: readonly ReplicaName[]): Promise<void> {
    await this.#onWritable("prepare the primary", async (runner, facts) => {
      await runPlan(runner, tolerateRestarts(facts, k));
      await this.#parts.accounts.create(runner, { replicas, facts });
      const time = new TimeLeft(stepMs);
      while (await runPlan(runner, stopOwnChannel(await this.#parts.facts()))) {
        if (time.over) throw new Error("its own replication channel has unapplied transactions");
      }
      this.#parts.onChannelStopped();
    });
  }

  /** Turns semi-sync on with a short timeout, and commits the marker of the first term. */
  async mark(
    k: number,
    marker: { readonly cluster: string; readonly term: number },
  ): Promise<void> {
    await this.#onWritable("turn semi-sync on", async (runner, facts) => {
      await runner.run([...enableSemiSync(facts, k), ...this.#parts.leaderSysvars().statements]);
      const tolerated = whyIneligible(facts, "stand");
      const unsafe = whyIneligible(await this.#parts.facts(), "lead").filter((reason) =>
        !tolerated.includes(reason)
      );
      if (unsafe.length > 0) throw new Error(unsafe.join("; "));
      const what = `write the marker of term ${marker.term}`;
      await runner.run(emptyTransaction(marker.cluster, BigInt(marker.term), what));
      await this.#untilSynchronous(runner, k);
    });
  }

  /**
   * Removes the semi-sync timeout. On return, `k` replicas have every commit that was confirmed to
   * a client.
   */
  async protect(k: number): Promise<void> {
    if (k === 0) return;
    await this.#onWritable("remove the semi-sync timeout", async (runner) => {
      const facts = await this.#untilSynchronous(runner, k);
      await runner.run(setSemiSync(facts, { timeoutMs: semiSyncTimeoutMs }));
      // A commit that is already waiting can still hit the old timeout.
      const time = new TimeLeft(longTimeoutMs);
      const waiting = parse((await this.#parts.facts()).owned);
      do await pause(2 * shortTimeoutMs); while (
        !time.over && !contains(parse((await this.#parts.facts()).executed), waiting)
      );
      await this.#untilSynchronous(runner, k);
    });
  }

  /** Restores the semi-sync settings after a failed adoption. */
  async restore(settings: SemiSyncSettings): Promise<void> {
    await this.#parts.changed(
      "restore semi-sync",
      (runner, facts) => runner.run(setSemiSync(facts, settings)),
    );
  }

  /** After a timeout the status is ON again only once the replicas have acknowledged the newest commit. */
  async #untilSynchronous(runner: StatementRunner, k: number): Promise<ServerFacts> {
    const time = new TimeLeft(stepMs);
    while (true) {
      const facts = await this.#parts.facts();
      if (k === 0) return facts;
      const { enabled, status, clients, waitForCount, waitPoint, timeoutMs } = facts.semiSyncSource;
      if (!enabled || waitForCount !== k || waitPoint !== "AFTER_SYNC") {
        throw new Error("its semi-sync settings were changed meanwhile");
      }
      if (status && clients >= k) return facts;
      if (time.over) {
        throw new Error(
          `fewer than ${k} of the replicas acknowledge commits within ${timeoutMs} ms`,
        );
      }
      // An idle server needs a commit to receive an acknowledgement.
      await runPlan(runner, noopCommit(facts, purposeUuid(facts.serverUuid)));
      await pause(shortTimeoutMs);
    }
  }

  #onWritable(
    name: string,
    work: (runner: StatementRunner, facts: ServerFacts) => Promise<void>,
  ): Promise<void> {
    return this.#parts.changed(name, (runner, facts) => {
      if (facts.readOnly) throw new Error("the primary has become read-only");
      return work(runner, facts);
    });
  }
}

/** False if the plan had nothing left to do. */
async function runPlan(runner: StatementRunner, plan: Plan): Promise<boolean> {
  if (plan.kind === "refuse") throw new Error(plan.reason);
  if (plan.kind === "run") await runner.run(plan.statements);
  return plan.kind === "run";
}

export interface AdoptingReplicaParts
  extends Pick<TemporaryAccountsParts, "changed" | "statementMs"> {
  readonly sessions: Pick<Sessions, "get">;
  readonly facts: () => Promise<ServerFacts>;
  readonly follow: (following: Following, facts: ServerFacts) => Promise<Round>;
  readonly logins: Pick<Logins, "replica">;
}

type Attachment = Following & { readonly source: NonNullable<Following["source"]> };

const connectMs = 10_000;
const pollMs = 20;
const thread = { deadline: "thread" } as const;

const sourceQuery = "SELECT Host AS host, Port AS port, User_name AS user, " +
  "User_password AS password, Enabled_ssl AS tls, Ssl_ca AS ca, " +
  "Ssl_verify_server_cert AS verifies_name FROM mysql.slave_master_info WHERE Channel_name = ''";
const tablesQuery = "SELECT TABLE_SCHEMA AS name, COUNT(*) AS tables " +
  "FROM information_schema.TABLES WHERE TABLE_SCHEMA NOT IN " +
  `(${systemSchemasSql}) GROUP BY TABLE_SCHEMA`;
/** Listing the tables of a large server takes a while. */
const tablesMs = 15_000;

/** Every step is idempotent and throws the reason on failure. */
export class AdoptingReplica {
  readonly #parts: AdoptingReplicaParts;

  constructor(parts: AdoptingReplicaParts) {
    this.#parts = parts;
  }

  /** Waits for running writes, unlike a fence, which kills their sessions. */
  async setReadOnly(): Promise<void> {
    const set = statement("SET GLOBAL super_read_only = ON", "set super_read_only");
    await this.#parts.changed(
      "set super_read_only",
      (runner, { superReadOnly, readOnly }) => runner.run(superReadOnly && readOnly ? [] : [set]),
    );
  }

  /** Points the receiver at the primary, with its own account. If it cannot connect, the old source is restored. */
  async attach(following: Attachment): Promise<void> {
    const login = await this.#parts.logins.replica({ ...following, user: null });
    if (login.kind === "failed") {
      throw new Error(`its replication account cannot log in at the primary: ${login.reason}`);
    }
    const former = await this.#formerSource();
    try {
      await this.#useAutoPosition();
      await this.#untilConnected(following);
    } catch (error) {
      if (former !== null) await this.#pointAt(former);
      throw error;
    }
  }

  /** Restarts replication after an interrupted `attach`. */
  async startThreads(): Promise<void> {
    await this.#parts.changed("start replication", (runner, facts) => {
      const start = threadStatement(facts, "startReplica");
      return runner.run(facts.replication === null ? [] : [start]);
    });
  }

  /** The number of tables and views in each user schema. */
  async countTables(): Promise<Record<string, number>> {
    const work = await this.#parts.sessions.get("work");
    const rows = rowsOf(await work.query(tablesQuery, { deadlineMs: tablesMs }));
    return Object.fromEntries(rows.map((row) => [text(row, "name"), integer(row, "tables")]));
  }

  /** MySQL discards the relay log, and the source sends it again. Waiting for a lagging applier would take longer. */
  async #useAutoPosition(): Promise<void> {
    await this.#parts.changed("turn auto-position on", async (runner, facts) => {
      if (facts.replication?.autoPosition !== false) return;
      const change = changeOption(facts.version, "AUTO_POSITION", "1");
      await runner.run([
        threadStatement(facts, "stopReplica"),
        statement(change, "turn auto-position on", { ...thread, relayLog: "saved" }),
        threadStatement(facts, "startReplica"),
      ]);
    });
  }

  async #untilConnected(following: Attachment): Promise<void> {
    const time = new TimeLeft(connectMs);
    while (true) {
      const facts = await this.#parts.facts();
      const { settled, reason } = await this.#parts.follow(following, facts);
      if (settled && facts.replication?.receiver === "running") return;
      if (time.over) {
        const why = facts.replication?.receiverError || reason || "no error is reported";
        throw new Error(`its receiver does not connect to the primary: ${why}`);
      }
      if (facts.replication?.receiver !== "stopped" || reason !== null) await pause(pollMs);
    }
  }

  /** Null without a channel, and with master_info_repository=FILE. */
  async #formerSource(): Promise<SourceAddress | null> {
    const { sessions, statementMs } = this.#parts;
    const work = await sessions.get("work");
    const [row] = rowsOf(await work.query(sourceQuery, { deadlineMs: statementMs() }));
    if (row === undefined || text(row, "user", "") === "") return null;
    return {
      host: text(row, "host"),
      port: integer(row, "port"),
      user: text(row, "user"),
      password: text(row, "password", ""),
      ssl: flag(row, "tls"),
      sslCa: text(row, "ca", ""),
      sslVerifyName: flag(row, "verifies_name"),
    };
  }

  async #pointAt(source: SourceAddress): Promise<void> {
    await this.#parts.changed("restore the former source", (runner, facts) => {
      const dialect = dialectOfFacts(facts);
      return runner.run([
        threadStatement(facts, "stopReceiver"),
        statement(changeSource(dialect, source), "restore the former source", {
          ...thread,
          kind: "changeSource",
          relayLog: "saved",
          secret: true,
        }),
        threadStatement(facts, "startReplica"),
      ]);
    });
  }
}
