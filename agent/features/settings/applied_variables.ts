/**
 * Brings the local server to `mysql.variables`. A variable is set once for each change of the list,
 * so a later manual change is reported and stays.
 */
import { lastingValue } from "../../../mysql/buffer_pool/temporary_variables.ts";
import { messageOf } from "../../../lib/text.ts";
import type { Variables } from "../../../mysql/sql/cluster_variables.ts";
import type { AppliedVariable } from "../../base/schemas/settings.ts";
import { isSameValue } from "../../shared/checks/variables.ts";
import type { AgentContext } from "../context.ts";
import type { Globals } from "../restart/option_changes.ts";
import { ServerSession } from "../server/server_changes.ts";
import { ServerVariable, storeOffline } from "./server_variables.ts";

type Server = Pick<AppliedVariable, "serverUuid" | "incarnation">;

const retryMs = 60_000;

export class AppliedVariables {
  readonly #context: AgentContext;
  readonly #failures = new Map<string, { attempt: string; at: number; reason: string }>();
  /** Starts of the server since it last responded. */
  #starts = 0;

  constructor(context: AgentContext) {
    this.#context = context;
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

  /** The `named` variables are set even if the list has not changed. */
  async apply(server: Server, named: readonly string[]): Promise<void> {
    const { config, clock } = this.#context;
    const variables = this.wanted;
    this.#starts = 0;
    // A limit such as innodb_io_capacity_max comes before the variable that it limits.
    const names = Object.keys({ ...variables, ...this.#records }).sort().reverse();
    for (const name of this.#failures.keys()) {
      if (!names.includes(name)) this.#failures.delete(name);
    }
    for (const name of names) {
      await this.#noteRestart(name, server);
      const [value = null, record] = [variables[name], this.#records[name]];
      const [attempt, failure] = [`${value} ${server.incarnation}`, this.#failures.get(name)];
      const waits = failure?.attempt === attempt && clock.now() < failure.at + retryMs;
      if (waits && !named.includes(name)) continue;
      this.#failures.delete(name);
      const isNew = record?.incomplete || value !== (record?.value ?? null) ||
        value !== null && named.includes(name);
      if (!isNew && (value === null || record?.serverUuid === server.serverUuid)) continue;
      await ServerSession.use(config, async (session) => {
        const variable = new ServerVariable(this.#context, session, name);
        // A rebuild keeps the stored values, including manual ones. An emptied host does not.
        if (record && !isNew && (await variable.read()).stored !== null) {
          await this.#record(name, { ...record, serverUuid: server.serverUuid });
        } else await this.#change(variable, value, server);
      }).catch((error) => {
        this.#failures.set(name, { attempt, at: clock.now(), reason: messageOf(error) });
      });
    }
  }

  /** Why a variable does not have the cluster's value, by name. */
  problems(globals: Globals): Record<string, string> {
    const problems: Record<string, string> = {};
    for (const [name, { value, after, state }] of Object.entries(this.#records)) {
      const { temporaryVariables } = this.#context.store.current.memory;
      const running = lastingValue(temporaryVariables, name, globals.get(name) ?? "");
      if (value === null || state === "pending") continue;
      if (isSameValue(running, after.running) || isSameValue(running, value)) continue;
      problems[name] = state === "withdrawn"
        ? `MySQL did not start with ${name}=${value}, so it still has ${running}`
        : `${name} is "${running}" instead of the cluster's "${value}"`;
    }
    for (const [name, { reason }] of this.#failures) {
      problems[name] = `cannot set ${name}: ${reason}`;
    }
    return problems;
  }

  /** After a failed start, withdraws the values with which the server has never run. */
  async beforeStart(): Promise<void> {
    const { mysqlServer, log } = this.#context;
    if (this.pending.length === 0 || await mysqlServer.identify() || this.#starts++ === 0) return;
    for (const [name, record] of Object.entries(this.#records)) {
      if (record.state !== "pending" || record.value === null) continue;
      const stored = record.lastStarted;
      try {
        await storeOffline(this.#context, name, stored);
        await this.#record(name, {
          ...record,
          after: { ...record.after, stored },
          state: "withdrawn",
        });
        log.write("warning", `MySQL did not start: withdrew ${name}=${record.value}`, {});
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

  /** A null value restores the previous ones, except those that were since changed by hand. */
  async #change(variable: ServerVariable, value: string | null, server: Server): Promise<void> {
    const { name } = variable;
    const [record, now] = [this.#records[name], await variable.read()];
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
    if (differs && !waits) await variable.set(target.running);
    // The server's own form is complete even if the value names only some flags of optimizer_switch.
    const { running } = waits ? target : await variable.read();
    await variable.store(value?.includes("=") ? running : target.stored);
    await this.#record(name, { ...next, after: { ...await variable.read(), running } });
    const change = `${name}: "${now.running}" -> "${running}"${waits ? ", after a restart" : ""}`;
    this.#context.log.write("info", `Applied the cluster's variables: ${change}`, {});
  }

  #record(name: string, record: AppliedVariable | null): Promise<void> {
    const { [name]: _, ...others } = this.#records;
    return this.#context.store.remember({
      variables: { ...others, ...record && { [name]: record } },
    });
  }
}
