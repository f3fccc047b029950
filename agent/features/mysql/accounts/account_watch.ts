/** Runs the checks of xenon's own accounts on a member, and reports what has happened to them. */
import { alignedDelayMs, Periodic } from "../../../../lib/periodic.ts";
import { messageOf } from "../../../../lib/text.ts";
import { onReadOnlyServer } from "../../../../mysql/accounts/advice.ts";
import type { AgentOutcome } from "../../../../mysql/accounts/agent_guard.ts";
import { blocksCreation, type SavedAccount } from "../../../../mysql/accounts/agent_repair.ts";
import type { Damage } from "../../../../mysql/accounts/replica_guard.ts";
import { databaseCauseOf } from "../../../../mysql/client/client_error.ts";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { dialectOf } from "../../../../mysql/sql/dialect.ts";
import { quoteAccount } from "../../../../mysql/sql/quote.ts";
import { replicas } from "../../../../raft/model/quorum.ts";
import { isManaged } from "../../../../raft/model/state.ts";
import { failedCheck, type Finding } from "../../../diagnosis/registry/finding.ts";
import { parseSavedAccount } from "../../../schemas/saved_account.ts";
import type { Context } from "../../context.ts";

export type AccountWatchOptions = Pick<
  Context,
  | "config"
  | "clock"
  | "log"
  | "files"
  | "database"
  | "state"
  | "facts"
  | "jobs"
  | "recordEvent"
  | "reportFindings"
>;

const everyMs = 2_000;
/** How long the status shows a completed repair. The history keeps it. */
const shownMs = 600_000;
/** A dump drops each grant table just before it creates it. */
const unreadableMs = 10_000;
const restores = "the agent restores it";
const call = "the agent's account";

export class AccountWatch {
  readonly #options: AccountWatchOptions;
  readonly #tick: Periodic;
  /** Undefined until the file has been read. */
  #saved: SavedAccount | null | undefined;
  #agent: Finding | null = null;
  #damage: readonly string[] = [];
  #persisting: readonly Damage[] = [];
  /** When each change was repaired. */
  readonly #restored = new Map<string, number>();
  #unreadable: { readonly since: number; readonly why: string } | null = null;

  constructor(options: AccountWatchOptions) {
    this.#options = options;
    const { clock } = options;
    const intervalMs = () => alignedDelayMs(clock, everyMs);
    this.#tick = new Periodic({ clock, intervalMs, run: () => this.#run() });
  }

  start(): void {
    if (!this.#options.config.raft.witness) this.#tick.start();
  }

  stop(): void {
    this.#tick.stop();
  }

  get #path(): string {
    return `${this.#options.config.raft.stateDirectory}/agent-account.json`;
  }

  async #run(): Promise<void> {
    const { clock, state, reportFindings } = this.#options;
    if (!isManaged(state().durable)) {
      // Outside a cluster, the account is the operator's to change.
      this.#saved = null;
      return reportFindings("accounts", []);
    }
    try {
      await this.#check();
      this.#unreadable = null;
    } catch (error) {
      // A server that does not respond is reported elsewhere.
      const cause = databaseCauseOf(error);
      const { since = clock.now() } = this.#unreadable ?? {};
      this.#unreadable = cause?.kind === "sql" ? { since, why: cause.detail } : null;
    }
    reportFindings("accounts", this.#findings());
  }

  async #check(): Promise<void> {
    const { database, files, state, facts, jobs } = this.#options;
    if (this.#saved === undefined) {
      this.#saved = parseSavedAccount(await files.read(call, this.#path).catch(() => null));
    }
    const current = state();
    const { membership } = current.durable;
    const polled = facts();
    if (polled === null || membership === null || jobs().controlReason !== null) return;
    // The removal of a member locks its account, and a promotion sets up the others.
    if (current.role === "leader" && (current.change !== null || current.stage === "promoting")) {
      return;
    }
    if (polled.privileges.skipsGrantTables) return;
    const isPrimary = current.role === "leader";
    const request = { version: polled.version, saved: this.#saved, replicas: replicas(membership) };
    const result = await database.accountGuard.check({ ...request, isPrimary });
    if (result === null) return;
    if (!isPrimary) this.#damage = this.#persisting = [];
    else if (result.replication !== null) this.#onReplication(result.replication);
    await this.#onAgent(result.agent);
  }

  #onReplication(all: readonly Damage[]): void {
    this.#persisting = all.filter(({ persists }) => persists);
    const found = all.filter(({ persists }) => !persists);
    const before = this.#damage;
    this.#damage = [...Map.groupBy(found, ({ what }) => what)].flatMap(([what, group]) =>
      what === null ? [] : `${accountsOf(group)} ${what}`
    );
    if (all.length > 0) return;
    for (const change of before) this.#onRestored(change);
  }

  async #onAgent(outcome: AgentOutcome): Promise<void> {
    const { files, log } = this.#options;
    this.#agent = findingOf(outcome);
    if (outcome.kind === "restored") this.#onRestored(outcome.change);
    if (!("saved" in outcome)) return;
    this.#saved = outcome.saved;
    await files.writeDurably(call, this.#path, JSON.stringify(outcome.saved))
      .catch((error) => log.write("warning", messageOf(error), {}));
  }

  #onRestored(change: string): void {
    const { clock, recordEvent } = this.#options;
    this.#restored.set(change, clock.now());
    recordEvent("change_reverted", `Restored an account: ${change}`);
  }

  #findings(): readonly Finding[] {
    const now = this.#options.clock.now();
    for (const [change, at] of this.#restored) {
      if (now - at >= shownMs) this.#restored.delete(change);
    }
    const name = "account_changed";
    const { since = now, why = "" } = this.#unreadable ?? {};
    const unreadable = `the agent cannot read the grant tables (${why})`;
    return [
      ...this.#agent ? [this.#agent] : [],
      ...this.#saved?.addedPassword ? [secondPassword(this.#saved)] : [],
      ...this.#damage.map((message): Finding => ({ name, message, fix: restores })),
      ...this.#persisting.map(({ user, what }): Finding => ({
        name,
        message: `the replication account ${user} ${what}, also after its repair`,
        fix: "check that the replicas can log in; the agent does not repeat the repair",
      })),
      ...blockedApplier(this.#saved, this.#options.facts()),
      ...now - since >= unreadableMs ? [failedCheck(name, unreadable)] : [],
      ...[...this.#restored.keys()].map((change): Finding => ({
        name: "account_restored",
        severity: "note",
        message: `${change}, and the agent has restored it`,
      })),
    ];
  }
}

function accountsOf(group: readonly Damage[]): string {
  const names = group.map(({ user }) => user).join(", ");
  return `${group.length === 1 ? "the" : "each"} replication account (${names})`;
}

const updateFile = "write the new password to mysql.passwd-file on every member";

function findingOf(outcome: AgentOutcome): Finding | null {
  const name = "account_changed";
  if (outcome.kind === "password") return { name, message: outcome.change, fix: updateFile };
  if (outcome.kind === "pending") return { name, message: outcome.change, fix: restores };
  if (outcome.kind !== "failed") return null;
  const { change, error } = outcome;
  return failedCheck(name, `${change}, and its repair fails (${messageOf(error)})`);
}

function secondPassword({ user, host }: SavedAccount): Finding {
  const account = quoteAccount(user, host);
  return {
    name: "account_changed",
    message: `the agent's account ${account} got another password, and the agent has added its ` +
      "own again, so both are valid",
    fix: `${updateFile}, and run "ALTER USER ${account} DISCARD OLD PASSWORD" on the primary`,
  };
}

function blockedApplier(
  saved: SavedAccount | null | undefined,
  facts: ServerFacts | null,
): Finding[] {
  const channel = facts?.upstream ?? facts?.replication;
  if (!saved || !facts || !channel || !blocksCreation(saved, channel)) return [];
  const account = quoteAccount(saved.user, saved.host);
  const start = dialectOf(facts.version).startReplica.replace(/ FOR .*/, "");
  return [{
    name: "account_changed",
    message: `the applier has stopped on CREATE USER for the agent's account ${account}, which ` +
      "exists here, because the agent restores it after a DROP USER",
    fix: onReadOnlyServer(`DROP USER ${account}; ${start}`),
  }];
}
