/**
 * An agent's part in `xenon cluster set`. The list is a key of the configuration. A majority has its
 * highest revision, and a member that missed it copies it from another.
 */
import {
  formatVariables,
  isShared,
  malformed,
  resultVariables,
  variableRefusal,
} from "../../../../mysql/sql/cluster_variables.ts";
import { connectionsOf, connectionsQuery } from "../../../../mysql/client/connection_limit.ts";
import { callEach } from "../../../transport/rpc/calls.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import type { Params } from "../../../schemas/methods.ts";
import type { MemberVariables } from "../../../schemas/settings.ts";
import { messageOf } from "../../../../lib/text.ts";
import { type AgentContext, nodeOf } from "../../context.ts";
import type { Configure } from "../../process/reload/configure.ts";
import { ServerSession } from "../server/server_changes.ts";
import type { AppliedVariables } from "./applied_variables.ts";
import { ServerVariable } from "./server_variables.ts";
import { commands } from "../../../diagnosis/registry/commands.ts";

export interface VariablesContext extends AgentContext {
  readonly appliedVariables: AppliedVariables;
  readonly configure: Configure;
}

/** Calls of `write`, `refresh` and `synchronize` must not overlap. */
export class ClusterVariables {
  readonly #context: VariablesContext;
  #server: Pick<MemberVariables, "running" | "problems" | "undone"> = {
    running: null,
    problems: {},
  };

  constructor(context: VariablesContext) {
    this.#context = context;
  }

  get current(): MemberVariables {
    const { config, appliedVariables: { wanted: variables, pending } } = this.#context;
    const [number, cluster] = config.mysql.variablesRevision.split("@");
    // A host that comes from another cluster must not pass that cluster's list on.
    const revision = cluster === this.#cluster ? Number(number) : 0;
    return { variables, revision, pending, ...this.#server };
  }

  get #cluster(): string | null {
    return this.#context.store.current.durable.membership?.cluster ?? null;
  }

  async check({ variables }: Params<"variables.check">): Promise<void> {
    const { current } = this;
    await this.#store({ ...current, variables: { ...current.variables, ...variables } }, false);
    if (current.running === null) return;
    await ServerSession.use(this.#context.config, async (session) => {
      for (const [name, value] of Object.entries(variables)) {
        await new ServerVariable(this.#context, session, name).check(value);
      }
      // The replica that tries the value has fewer sessions.
      const { role, members } = nodeOf(this.#context).status();
      const { max_connections: limit } = variables;
      if (limit === undefined || role !== "LEADER" || members.length === 1) return;
      const { connected } = connectionsOf((await session.query(connectionsQuery))[0] ?? {});
      if (connected > Number(limit)) {
        throw new Error(`max_connections=${limit} is below the primary's ${connected} sessions`);
      }
    });
  }

  async write(list: Params<"variables.write">): Promise<MemberVariables> {
    const { revision } = this.current;
    if (revision > list.previous && revision !== list.revision) {
      throw new Error("another command has changed the variables");
    }
    if (list.trial) {
      const server = this.#availableServer();
      if (server === null) throw new Error("MySQL is not available");
      await this.#context.appliedVariables.try(server, list);
    }
    await this.#store(list, true);
    const result = await this.refresh(list.trial ? [] : list.named);
    this.#report(variableFindings(result));
    return result;
  }

  /** Applies the list if the server is available. The result also has the values of `reported`. */
  async refresh(
    named: readonly string[] = [],
    reported: readonly string[] = [],
  ): Promise<MemberVariables> {
    const { config, store, administration, appliedVariables } = this.#context;
    const server = this.#availableServer();
    if (server !== null) {
      await appliedVariables.apply(server, named);
      const { variables, leaderSysvars, followerSysvars } = config.mysql;
      const byRole = [...leaderSysvars.settings, ...followerSysvars.settings].map(({ name }) =>
        name
      );
      const names = [
        ...resultVariables,
        ...reported,
        ...Object.keys({ ...variables, ...store.current.memory.variables }),
      ];
      const globals = await administration.globals(
        names.filter((name) => !byRole.includes(name) && isShared(name)),
      );
      this.#server = {
        running: {
          ...Object.fromEntries(globals),
          ...globals.get("time_zone") === "SYSTEM" &&
            { system_time_zone: await administration.systemZone() },
        },
        problems: appliedVariables.problems(globals),
        undone: appliedVariables.undone,
      };
    } else this.#server = { running: null, problems: {} };
    return this.current;
  }

  #availableServer() {
    const node = nodeOf(this.#context);
    const { mysql: { state, serverUuid }, members, role } = node.status();
    const incarnation = node.serverProcess?.incarnation;
    const isMember = this.#cluster && members.includes(this.#context.self) && role !== "LEARNER";
    const isUsable = state === "ALIVE" && this.#context.appliedVariables.whyUnusable() === null;
    return isMember && isUsable && incarnation ? { serverUuid, incarnation } : null;
  }

  async readOthers(): Promise<ReadonlyMap<string, MemberVariables>> {
    const { peers, self } = this.#context;
    const { members } = nodeOf(this.#context).status();
    const ids = members.includes(self) ? members.filter((id) => id !== self) : [];
    const answers = await callEach(peers, ids, {
      method: "variables.read",
      params: {},
      deadlineMs: 2_000,
    });
    return new Map(answers.flatMap((answer) => "ok" in answer ? [[answer.id, answer.ok]] : []));
  }

  async synchronize(others: ReadonlyMap<string, MemberVariables>): Promise<void> {
    const findings: Finding[] = [];
    const [newest] = [...others.values()].sort((one, other) => other.revision - one.revision);
    if (newest && newest.revision > this.current.revision) {
      await this.#store(newest, true).catch((error) => {
        const message = `cannot store the cluster's variables: ${messageOf(error)}`;
        findings.push({ name: "variable_not_set", message });
      });
    }
    const unusable = this.#context.appliedVariables.whyUnusable();
    // A server that refuses logins has its own reason in the status, and cannot be restarted so.
    if (unusable !== null && nodeOf(this.#context).facts !== null) {
      const command = commands.restartPending;
      const fix = `run "${command.line}", which returns it to the previous values`;
      findings.push({ name: "variable_not_set", message: unusable, command, fix });
    }
    const { id, leader, voters } = nodeOf(this.#context).status();
    const primary = voters.includes(id) ? others.get(leader) : undefined;
    this.#report([...findings, ...variableFindings(await this.refresh(), primary)]);
  }

  #report(findings: readonly Finding[]): void {
    nodeOf(this.#context).reportFindings("variables", findings.slice(0, 20));
  }

  async #store(
    { variables, revision }: Pick<MemberVariables, "variables" | "revision">,
    write: boolean,
  ) {
    const [refusal] = Object.entries(variables).flatMap((entry) => malformed(...entry) ?? []);
    if (refusal !== undefined) throw new Error(refusal);
    const settings = {
      "mysql.variables": formatVariables(variables).join(";"),
      "mysql.variables-revision": `${revision}@${this.#cluster}`,
    };
    await this.#context.configure({ settings, files: {}, write });
  }
}

export function variableFindings(own: MemberVariables, primary?: MemberVariables): Finding[] {
  const remedy = (name: string, value: string) => {
    const command = commands.setVariable(name, value);
    return { command, fix: `run "${command.line}"` };
  };
  const unset = Object.entries(own.problems).map(([name, message]): Finding => {
    const refusal = name in own.variables && variableRefusal(name, own.variables[name] ?? "");
    if (refusal) {
      const command = commands.resetVariable(name);
      return { name: "variable_not_set", message: refusal, command, fix: `run "${command.line}"` };
    }
    const { command, fix } = remedy(name, own.variables[name] ?? own.running?.[name] ?? "VALUE");
    const otherwise = `set another value, or remove it with "xenon cluster set --reset ${name}"`;
    return { name: "variable_not_set", message, command, fix: `${fix}, ${otherwise}` };
  });
  if (own.revision !== primary?.revision) return unset;
  const edited = Object.entries({ ...own.variables, ...primary.variables })
    .filter(([name]) => own.variables[name] !== primary.variables[name])
    .map(([name, value]): Finding => ({
      name: "variable_not_set",
      message: `mysql.variables was edited, and differs from the primary's in ${name}`,
      ...remedy(name, value),
    }));
  const different = [...resultVariables, "system_time_zone"].flatMap((name): Finding[] => {
    const here = own.running?.[name];
    const there = primary.running?.[name];
    if (here === undefined || there === undefined || here === there || name in own.variables) {
      return [];
    }
    const message =
      `${name} is "${here}" here and "${there}" on the primary, so reads here give other results`;
    const zone = { fix: "give the hosts the same time zone, or set time_zone for the cluster" };
    const { command, fix } = remedy(name, there);
    const either = `${fix}; if this member has the intended value, as a former primary may, ` +
      `${remedy(name, here).fix} instead`;
    return [{
      name: "setting_differs",
      message,
      ...name === "system_time_zone" ? zone : { command, fix: either },
    }];
  });
  return [...unset, ...edited, ...different];
}
