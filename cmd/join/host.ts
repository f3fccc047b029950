/** Connects the join procedure to this host and the terminal. */
import type { FoundConfig } from "../../agent/config/config.ts";
import { displayName } from "../../agent/config/config_schema.ts";
import type { Config } from "../../agent/config/config_shape.ts";
import { readNodeReplication } from "../../agent/features/cluster/adoption/replication.ts";
import { connectAsAgent } from "../../agent/features/mysql/server/database.ts";
import type {
  AgentLogin,
  Host,
  Joining,
  JoinLimits,
  JoinProgress,
  JoinQuestion,
  LocalSystem,
  Operator,
} from "../../procedures/join/ports.ts";
import type { Cluster } from "../../agent/transport/rpc/agents.ts";
import { setUpAdministrator } from "../../mysql/accounts/local_setup.ts";
import { changeDeadlineMs, waitMs, workDeadlineMs } from "../calls/connect.ts";
import { requireConfirmation } from "../confirm.ts";
import { applyFixes } from "../doctor/command.ts";
import { followJob } from "../jobs.ts";
import { findConfig, readConfig, readDetailedConfig } from "../lookup.ts";
import type { CommandContext, CommonOptions } from "../ports.ts";
import { joinObserver } from "./messages.ts";
import type { JoinRequest } from "./options.ts";
import { offerVariables } from "./variables.ts";

export interface HostContext extends CommandContext {
  readonly found: FoundConfig;
  readonly settings: Config;
  readonly cluster: Cluster;
}

const defaultProbeMs = 10_000;
const statementMs = 10_000;

export async function openHost(context: CommandContext): Promise<HostContext> {
  const found = await findConfig(context.env, context.config);
  const cluster = await context.services.openCluster(found);
  return { ...context, found, settings: readConfig(found), cluster };
}

export function joinLimits(options: CommonOptions): JoinLimits {
  return {
    probeMs: options.timeoutMs ?? defaultProbeMs,
    callMs: changeDeadlineMs(options),
    startMs: waitMs(options),
    workMs: workDeadlineMs(options),
  };
}

export function hostPorts(context: HostContext): Host {
  const { env } = context;
  return {
    ...joinObserver(context),
    cluster: context.cluster,
    clock: { now: () => env.now(), sleep: (ms) => env.sleep(ms), date: () => env.date() },
    limits: joinLimits(context),
    system: localSystem(context),
  };
}

export function joinPorts(
  context: HostContext,
  request: JoinRequest,
  progress: JoinProgress,
): Joining {
  // The account with which the join began may no longer work once the cluster's has replaced it.
  let { settings } = context;
  const onWritten = (text: string) => void (settings = readConfig({ ...context.found, text }));
  return {
    ...hostPorts(context),
    system: localSystem(context, () => settings),
    request,
    progress,
    settings: readDetailedConfig(context.found),
    login: agentLogin(context, onWritten),
    operator: operator(context, request.yes === true),
  };
}

function localSystem(context: HostContext, settings = () => context.settings): LocalSystem {
  const { services, found } = context;
  let installed: Promise<boolean> | undefined;
  return {
    configPath: found.path,
    installAgent: () => installed ??= installAgent(context),
    canInstallAgent: async () => !!await (await services.openDoctor()).planSetup?.(found.path),
    async readReplication() {
      const { replication = readNodeReplication } = await services.openDoctor();
      return await replication(settings());
    },
    readFacts: async () => await (await services.openDoctor()).readHost(settings()),
    checkFiles: () => services.checkFiles(found),
    async applyFixes(facts, findings) {
      const doctor = await services.openDoctor();
      const checked = { facts, findings, configPath: found.path };
      return await applyFixes(checked, { yes: true, brief: true }, { ...context, doctor });
    },
    execute: async (sql) => await (await services.openDoctor()).execute(settings(), sql),
  };
}

async function installAgent({ env, services, found }: HostContext): Promise<boolean> {
  const installation = await (await services.openDoctor()).planSetup?.(found.path);
  if (!installation) return false;
  const { paths, warnings } = installation;
  if (paths.length > 0) env.report(`Installing ${paths.join(", ")}`);
  for (const warning of [...warnings, ...await installation.apply()]) {
    env.report(`Warning: ${warning}`);
  }
  return true;
}

function agentLogin(
  { env, services, settings, found }: HostContext,
  onWritten: (text: string) => void,
): AgentLogin {
  return {
    readPassword: (path) => env.readSecret({ kind: "file", path }, "mysql.passwd-file"),
    async createAccount(user, password, text) {
      await using connection = await connectAsAgent(settings, {});
      const query = (sql: string) => connection.query(sql, { deadlineMs: statementMs });
      await setUpAdministrator(query, user, password);
      const trial = await connectAsAgent(readConfig({ ...found, text }), {});
      await trial.close();
    },
    async writeConfig(text) {
      await services.writePrivate(found.path, text, { replace: true });
      onWritten(text);
    },
  };
}

/** `xenon jobs follow` still shows these lines of a rebuild. */
const routineLine = /^(Donor: |(Stopped|Started) MySQL$|MySQL is already|Copied |This node was)/;

function operator(context: HostContext, yes: boolean): Operator {
  const { cluster, format, services, env } = context;
  return {
    confirm: (question) => yes ? Promise.resolve() : confirm(context, question),
    async followJob(number, { quiet }) {
      await followJob(cluster, {
        number,
        context,
        deadlineMs: changeDeadlineMs(context),
        quiet: quiet || format !== undefined,
        hides: routineLine,
        hidesProgress: !(await services.openSetup()).interactive,
      });
    },
    offerVariables: (joined) => offerVariables(context, { joined, yes }),
    async askToContinueAlone() {
      const { interactive, ask } = await services.openSetup();
      if (yes || !interactive) return false;
      minimumChoices.forEach((line) => env.report(line));
      const answer = await ask("Let one server continue alone? (yes/no)").catch(() => "");
      return /^y(es)?$/i.test(answer);
    },
  };
}

const minimumChoices = [
  "With two servers and a witness, min-acknowledgements decides what happens while one server is down:",
  "  1 (default)  Writes wait for it. Every write is on two servers.",
  "  0            The other continues alone. If its disk fails too, the writes of that time are lost.",
];

function confirm(context: HostContext, question: JoinQuestion): Promise<void> {
  if (question.kind === "adopt") {
    return requireConfirmation(context, {
      question: "Adopt these servers?",
      withoutTerminal: "refuse",
      declined: "the agents only observe",
      next: "to adopt the servers, run xenon join --yes",
    });
  }
  const { path } = context.found;
  const names = question.keys.map(displayName).join(", ");
  return requireConfirmation(context, {
    question: `${path} has the cluster's ${names}. May the agent run that on this host?`,
    withoutTerminal: "refuse",
    declined: `the agent would run the cluster's ${names}`,
    next: `review ${path}, install the programs that it names, and run xenon join --yes`,
  });
}
