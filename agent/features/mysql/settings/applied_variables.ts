/**
 * Brings the local server to `mysql.variables`. A variable is set once for each change of the list,
 * so a later manual change is reported and stays. A value that breaks logins or replication is undone
 * on the connection that set it.
 */
import { lastingValue } from "../../../../mysql/buffer_pool/temporary_variables.ts";
import { messageOf } from "../../../../lib/text.ts";
import { startMismatches } from "../../../../mysql/eligibility.ts";
import type { Variables } from "../../../../mysql/sql/cluster_variables.ts";
import type { AppliedVariable } from "../../../schemas/settings.ts";
import { isSameValue } from "../../../diagnosis/checks/variables.ts";
import { type AgentContext, nodeOf } from "../../context.ts";
import type { Globals } from "../restart/option_changes.ts";
import type { Rejection } from "../restart/server_restart.ts";
import { ServerSession } from "../server/server_changes.ts";
import { ServerVariable, storeOffline } from "./server_variables.ts";
import { wait } from "../../../../lib/clock.ts";
import type { ReplicationFacts } from "../../../../mysql/facts/facts.ts";
import { threadStatement } from "../../../../mysql/plans/statements.ts";
import { memberOf, replicaOf } from "../../../../raft/model/quorum.ts";
import { parseEndpoint } from "../../../config/endpoint.ts";
import { databaseCauseOf } from "../../../../mysql/client/client_error.ts";

type Server = Pick<AppliedVariable, "serverUuid" | "incarnation">;

/** A variable to set, or with a null value to reset. */
interface Due {
  readonly name: string;
  readonly value: string | null;
  /** False if only the server is another one. */
  readonly isNew: boolean;
}

interface Failure {
  readonly value: string | null;
  readonly reason: string;
  /** At this time or with another process. Null if only a command tries the value again. */
  readonly retry: { readonly at: number; readonly incarnation: string } | null;
}

/** The changes over one connection. */
interface Batch {
  readonly server: Server;
  readonly session: ServerSession;
  readonly trial: Trial;
  /** Undoes each change that has begun, oldest first. */
  readonly undo: Map<Due, () => Promise<void>>;
}

const retryMs = 60_000;
/** A resize cannot be undone until it has finished. */
const setLast = "innodb_buffer_pool_size";

export class AppliedVariables {
  readonly #context: AgentContext;
  readonly #failures = new Map<string, Failure>();
  /** Starts of the server since it last responded. */
  #starts = 0;
  readonly #logins: RefusedLogins;

  constructor(context: AgentContext) {
    this.#context = context;
    this.#logins = new RefusedLogins(context);
  }

  get #records(): Readonly<Record<string, AppliedVariable>> {
    return this.#context.store.current.memory.variables ?? {};
  }

  /** A reset has a revision. Without one the configuration file was replaced, and the values stay. */
  get wanted(): Variables {
    const { variables, variablesRevision } = this.#context.config.mysql;
    if (variablesRevision !== "") return variables;
    const applied = Object.entries(this.#records).flatMap(([name, { value }]) =>
      value === null ? [] : [[name, value]]
    );
    return { ...Object.fromEntries(applied), ...variables };
  }

  get pending(): string[] {
    return Object.keys(this.#records).filter((name) => this.#records[name]?.state === "pending");
  }

  /** The variables whose value broke logins or replication. */
  get undone(): string[] {
    return [...this.#failures].flatMap(([name, { retry }]) => retry === null ? [name] : []);
  }

  /** The `named` variables are set even if the list has not changed. */
  async apply(server: Server, named: readonly string[]): Promise<void> {
    const due = await this.#due(server, { variables: this.wanted, named });
    await this.#setAll(server, due, false).catch((error) => {
      for (const one of due) this.#fail(server, one, { reason: messageOf(error), retries: true });
    });
  }

  /** Applies a list that is not stored yet. Undoes all and throws if a `named` variable fails. */
  async try(server: Server, list: { variables: Variables; named: readonly string[] }) {
    const due = (await this.#due(server, list)).filter(({ name }) => list.named.includes(name));
    await this.#setAll(server, due, true);
  }

  async #due(server: Server, list: { variables: Variables; named: readonly string[] }) {
    const { variables, named } = list;
    this.#starts = 0;
    // A limit such as innodb_io_capacity_max comes before the variable that it limits.
    const names = Object.keys({ ...variables, ...this.#records }).sort().reverse()
      .sort((one, other) => Number(one === setLast) - Number(other === setLast));
    for (const name of this.#failures.keys()) {
      if (!names.includes(name)) this.#failures.delete(name);
    }
    const due: Due[] = [];
    for (const name of names) {
      await this.#noteRestart(name, server);
      const value = variables[name] ?? null;
      const record = this.#records[name];
      const failure = this.#failures.get(name);
      const waits = failure?.value === value && (failure.retry === null ||
        failure.retry.incarnation === server.incarnation &&
          this.#context.clock.now() < failure.retry.at);
      if (waits && !named.includes(name)) continue;
      this.#failures.delete(name);
      const isNew = record?.incomplete || value !== (record?.value ?? null) ||
        value !== null && named.includes(name);
      if (isNew || value !== null && record?.serverUuid !== server.serverUuid) {
        due.push({ name, value, isNew });
      }
    }
    return due;
  }

  async #setAll(server: Server, all: readonly Due[], together: boolean): Promise<void> {
    if (all.length === 0) return;
    await ServerSession.use(this.#context.config, async (session) => {
      const batch: Batch = { server, session, trial: new Trial(this.#context), undo: new Map() };
      const reject = async (causes: readonly Due[], problem: string) => {
        const outcome = await this.#undo(batch, together ? all : causes);
        const values = causes.map(({ name, value }) => `${name}=${value ?? "(reset)"}`).join(" ");
        const reason = `with ${values}, ${problem}, ${outcome}`;
        this.#context.log.write("warning", `Cannot apply the cluster's variables: ${reason}`, {});
        if (together) throw new Error(reason);
        // Each further attempt would break the server again.
        for (const due of causes) this.#fail(server, due, { reason, retries: false });
      };
      for (const due of all) {
        const problem = await this.#change(batch, due).catch(async (error) => {
          // A variable that cannot be reset must still leave the list.
          if (together && due.value !== null) {
            const outcome = await this.#undo(batch, all);
            throw new Error(`cannot set ${due.name}: ${messageOf(error)}, ${outcome}`, {
              cause: error,
            });
          }
          this.#fail(server, due, { reason: messageOf(error), retries: true });
          return null;
        });
        if (problem !== null) await reject([due], problem);
      }
      const problem = batch.undo.size === 0 ? null : await batch.trial.replicationProblem();
      if (problem !== null) await reject([...batch.undo.keys()], problem);
    });
  }

  /**
   * Returns the end of a message. A change that cannot be undone now keeps its record, and so is
   * compared with the list again.
   */
  async #undo({ undo, trial }: Batch, chosen: readonly Due[]): Promise<string> {
    const failures: string[] = [];
    for (const due of chosen.toReversed()) {
      await undo.get(due)?.().catch((error) => failures.push(`${due.name} (${messageOf(error)})`));
      undo.delete(due);
    }
    await trial.resume();
    return failures.length === 0
      ? "so it was undone"
      : `and this server keeps ${failures.join(", ")} until MySQL restarts`;
  }

  #fail(server: Server, due: Due, { reason, retries }: { reason: string; retries: boolean }): void {
    const retry = retries ? { ...server, at: this.#context.clock.now() + retryMs } : null;
    this.#failures.set(due.name, { value: due.value, reason, retry });
  }

  /** Why a variable does not have the cluster's value, by name. */
  problems(globals: Globals): Record<string, string> {
    const problems: Record<string, string> = {};
    for (const [name, { value, after, state, unusable }] of Object.entries(this.#records)) {
      const { temporaryVariables } = this.#context.store.current.memory;
      const running = lastingValue(temporaryVariables, name, globals.get(name) ?? "");
      if (value === null || state === "pending" || globals.size === 0) continue;
      if (isSameValue(running, after.running) || isSameValue(running, value)) continue;
      const failed = unusable ? "was unusable" : "did not start";
      problems[name] = state === "withdrawn"
        ? `MySQL ${failed} with ${name}=${value}, so it still has ${running}`
        : `${name} is "${running}" instead of the cluster's "${value}"`;
    }
    for (const [name, { reason }] of this.#failures) {
      problems[name] = `cannot set ${name}: ${reason}`;
    }
    return problems;
  }

  /** The values with which the running server has started for the first time, or whose trial broke off. */
  #untried(): [string, AppliedVariable][] {
    const incarnation = this.#context.node()?.serverProcess?.incarnation;
    return Object.entries(this.#records).filter(([, record]) =>
      record.value !== null && incarnation !== undefined &&
      (record.incarnation === incarnation ? record.incomplete : record.state === "pending")
    );
  }

  /** Null unless the server has new values, and cannot be a member with them. */
  whyUnusable(): string | null {
    const facts = this.#context.node()?.facts ?? null;
    const values = this.#untried().map(([name, { value }]) => `${name}=${value}`);
    // No accepted value can cause the other mismatches.
    const problem = facts === null
      ? this.#logins.refusal
      : startMismatches(facts).find(({ line }) => line?.name === "performance_schema")?.message;
    if (values.length === 0 || !problem) return null;
    return `MySQL was unusable with ${values.join(" ")} (${problem})`;
  }

  /** If the server is unusable, returns why, and makes the next start withdraw the new values. */
  async rejectStart(): Promise<Rejection | null> {
    if (this.#untried().length > 0 && this.#context.node()?.facts === null) {
      await this.#logins.probe();
    } else this.#logins.forget();
    const reason = this.whyUnusable();
    const untried = this.#untried();
    if (reason === null) return null;
    for (const [name, record] of untried) {
      if (!record.unusable) await this.#record(name, { ...record, unusable: true });
    }
    const mayReplicate = untried.some(([, { state }]) => state !== "pending");
    return { reason, names: untried.map(([name]) => name), mayReplicate };
  }

  /** After a failed or rejected start, withdraws the values with which the server has never worked. */
  async beforeStart(): Promise<void> {
    const { mysqlServer, log } = this.#context;
    if (this.pending.length === 0 || await mysqlServer.identify()) return;
    const failed = this.#starts++ > 0;
    for (const [name, record] of Object.entries(this.#records)) {
      if (record.state !== "pending" || record.value === null) continue;
      if (!failed && !record.unusable) continue;
      const stored = record.lastStarted;
      try {
        await storeOffline(this.#context, name, stored);
        await this.#record(name, {
          ...record,
          after: { ...record.after, stored },
          state: "withdrawn",
        });
        const why = record.unusable ? "was unusable" : "did not start";
        log.write("warning", `MySQL ${why}: withdrew ${name}=${record.value}`, {});
      } catch (error) {
        log.write("error", `Cannot withdraw ${name}: ${messageOf(error)}`, {});
      }
    }
  }

  async #noteRestart(name: string, { incarnation }: Server): Promise<void> {
    const record = this.#records[name];
    if (record === undefined || record.incomplete || record.incarnation === incarnation) return;
    if (record.value === null) await this.#record(name, null);
    else if (record.state === "pending") await this.#record(name, { ...record, state: "active" });
  }

  /**
   * A null value restores the previous ones, except those that were since changed by hand. Returns why
   * a new login fails, and then has stored nothing for the next start.
   */
  async #change({ server, session, trial, undo }: Batch, due: Due): Promise<string | null> {
    const { name, value } = due;
    const variable = new ServerVariable(this.#context, session, name);
    const record = this.#records[name];
    const now = await variable.read();
    // A rebuild keeps the stored values, including manual ones. An emptied host does not.
    if (record && !due.isNew && now.stored !== null) {
      await this.#record(name, { ...record, serverUuid: server.serverUuid });
      return null;
    }
    const managed = record?.value === null && !record.incomplete ? undefined : record;
    const previous = <K extends keyof typeof now>(key: K) =>
      managed && (managed.incomplete || [managed.after[key], managed.value].includes(now[key]))
        ? managed.before[key]
        : now[key];
    const before = { running: previous("running"), stored: previous("stored") };
    if (managed && managed.state !== "active") before.running = managed.before.running;
    const target = value === null ? before : { running: value, stored: value };
    if (value !== null) await variable.check(value);
    const differs = !isSameValue(now.running, target.running);
    const waits = differs && !await variable.isDynamic(target.running);
    const lastStarted = record?.state === "pending" ? record.lastStarted : now.stored;
    const next = {
      ...server,
      value,
      before,
      lastStarted,
      state: waits ? "pending" : "active",
    } as const;
    await this.#record(name, { ...next, after: target, incomplete: true });
    let isSet = false;
    undo.set(due, async () => {
      // Both are tried, because a resize in progress refuses only the first.
      try {
        if (isSet) await variable.set(now.running);
      } finally {
        await variable.store(now.stored);
      }
      await this.#record(name, record ?? null);
    });
    const set = () => variable.set(target.running).then(() => void (isSet = true));
    const problem = differs && !waits ? await trial.loginProblemAfter(set) : null;
    if (problem !== null) return problem;
    // The server's own form is complete even if the value names only some flags of optimizer_switch.
    const { running } = waits ? target : await variable.read();
    await variable.store(value?.includes("=") ? running : target.stored);
    await this.#record(name, { ...next, after: { ...await variable.read(), running } });
    const change = `${name}: "${now.running}" -> "${running}"${waits ? ", after a restart" : ""}`;
    this.#context.log.write("info", `Applied the cluster's variables: ${change}`, {});
    return null;
  }

  #record(name: string, record: AppliedVariable | null): Promise<void> {
    const { [name]: _, ...others } = this.#records;
    return this.#context.store.remember({
      variables: { ...others, ...record && { [name]: record } },
    });
  }
}

// Finds out whether a new value breaks the logins or the replication of the local server. What failed
// before the change is not counted, so that a variable can still repair it.

/** Several polls. */
const observeMs = 1_500;

class Trial {
  readonly #context: AgentContext;
  /** Why each kind of login failed, or null for one that worked. Empty before the first change. */
  #logins: readonly (string | null)[] = [];
  #replication: ReplicationFacts | null = null;
  #applierFailed = false;

  constructor(context: AgentContext) {
    this.#context = context;
  }

  /** Makes a change, and returns why a new login fails since, or null. */
  async loginProblemAfter(change: () => Promise<void>): Promise<string | null> {
    if (this.#logins.length === 0) {
      this.#logins = await this.#logIn();
      this.#replication = nodeOf(this.#context).facts?.replication ?? null;
    }
    await change();
    const logins = await this.#logIn();
    const problem = logins.find((failure, at) => failure !== null && this.#logins[at] === null);
    if (problem === undefined) this.#logins = logins;
    return problem ?? null;
  }

  /** Why replication has stopped since the first change, or null. */
  async replicationProblem(): Promise<string | null> {
    const before = this.#replication;
    if (before === null) return null;
    await wait(this.#context.clock, observeMs);
    const now = nodeOf(this.#context).facts?.replication;
    if (now?.sourceUuid !== before.sourceUuid) return null;
    this.#applierFailed = before.applier === "running" && now.applierErrorNumber !== 0;
    if (this.#applierFailed) return `the applier stopped with error ${now.applierErrorNumber}`;
    // A receiver that is connecting has lost its source, which no local value explains.
    return before.receiver === "running" && now.receiver === "stopped" &&
        now.receiverErrorNumber !== 0
      ? `the receiver stopped with error ${now.receiverErrorNumber}`
      : null;
  }

  /** Call it once the changes are undone. The agent starts the receiver by itself. */
  async resume(): Promise<void> {
    if (!this.#applierFailed) return;
    await this.#context.administration.changeReplication((facts) => [
      threadStatement(facts, "startApplier"),
    ]);
  }

  /** As the agent, and as a replica would after a failover to this server. */
  async #logIn(): Promise<readonly (string | null)[]> {
    const { config, logins, protocol, self } = this.#context;
    const node = nodeOf(this.#context);
    const agent = await ServerSession.use(config, (session) => session.read())
      .then(() => null, (error) => `a new login of the agent failed (${messageOf(error)})`);
    const replica = await logins.replica({
      source: parseEndpoint(node.status().mysql.endpoint),
      replica: replicaOf(memberOf(node.state.durable.membership, self) ?? protocol),
      user: null,
      urgent: true,
    });
    return [
      agent,
      replica.kind === "in" ? null : `a new login of a replica failed (${replica.because})`,
    ];
  }
}

const refusedMsMin = 10_000;

/** Tells a server that refuses the agent's logins from one that is starting, slow or briefly full. */
class RefusedLogins {
  readonly #context: AgentContext;
  /** An unbroken series of refusals by one process. */
  #series: {
    readonly incarnation: string | undefined;
    readonly firstAt: number;
    readonly lastAt: number;
    readonly detail: string;
    readonly isDenied: boolean;
  } | null = null;

  constructor(context: AgentContext) {
    this.#context = context;
  }

  get #incarnation(): string | undefined {
    return this.#context.node()?.serverProcess?.incarnation;
  }

  /** Null unless the running server has refused every probe for some seconds. */
  get refusal(): string | null {
    const series = this.#series;
    if (series === null || series.incarnation !== this.#incarnation) return null;
    return series.lastAt - series.firstAt < refusedMsMin ? null : `logins fail: ${series.detail}`;
  }

  /** Uses its own login, because the agent's may repeat the refusal of an earlier process. */
  async probe(): Promise<void> {
    // Further attempts with a wrong password could lock the account.
    if (this.refusal !== null && this.#series?.isDenied) return;
    const { config, clock } = this.#context;
    const incarnation = this.#incarnation;
    const error = await ServerSession.use(config, (session) => session.read())
      .then(() => null, databaseCauseOf);
    if (error === null || !["denied", "lost", "sql"].includes(error.kind)) return this.forget();
    const lastAt = clock.now();
    const { firstAt = lastAt } = this.#series?.incarnation === incarnation && this.#series || {};
    this.#series = {
      incarnation,
      firstAt,
      lastAt,
      detail: error.detail,
      isDenied: error.kind === "denied",
    };
  }

  forget(): void {
    this.#series = null;
  }
}
