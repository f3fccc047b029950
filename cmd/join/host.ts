/** Connects the join procedure to this host, the terminal and the other commands. */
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
  JoinQuestion,
  LocalSystem,
  SharedSteps,
} from "../../procedures/join/ports.ts";
import type { JoinProgress } from "../../procedures/join/progress.ts";
import type { Cluster } from "../../agent/transport/rpc/agents.ts";
import { MemberNames } from "../../lib/member_names.ts";
import { setUpAdministrator } from "../../mysql/accounts/local_setup.ts";
import { changeDeadlineMs, waitMs, workDeadlineMs } from "../calls/connect.ts";
import { gatherMemberNames } from "../calls/host_names.ts";
import { applyChange, type ChangeVerb } from "../cluster/change.ts";
import { requireConfirmation } from "../confirm.ts";
import { applyFixes } from "../doctor/command.ts";
import { CommandError } from "../exit.ts";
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
  };
}

export function hostPorts(context: HostContext): Host {
  return {
    ...joinObserver(context),
    cluster: context.cluster,
    clock: context.env,
    limits: joinLimits(context),
    system: localSystem(context),
  };
}

export function joinPorts(
  context: HostContext,
  request: JoinRequest,
  progress: JoinProgress,
): Joining {
  const yes = request.yes === true;
  let names = new MemberNames();
  const learnNames = async (through: Cluster) => {
    names = await gatherMemberNames(through);
  };
  return {
    ...hostPorts(context),
    ...joinObserver(context, () => names),
    request,
    progress,
    settings: readDetailedConfig(context.found),
    login: agentLogin(context),
    steps: sharedSteps(context, yes, learnNames),
    confirm: (question) => yes ? Promise.resolve() : confirm(context, question),
  };
}

function localSystem(context: HostContext): LocalSystem {
  const { services, settings, found } = context;
  let installed: Promise<boolean> | undefined;
  return {
    configPath: found.path,
    installAgent: () => installed ??= installAgent(context),
    async readReplication() {
      const { replication = readNodeReplication } = await services.openDoctor();
      return await replication(settings);
    },
    readFacts: async () => await (await services.openDoctor()).readHost(settings),
    checkFiles: () => services.checkFiles(found),
    async applyFixes(facts, findings) {
      const doctor = await services.openDoctor();
      const checked = { facts, findings, configPath: found.path };
      return await applyFixes(checked, { yes: true, brief: true }, { ...context, doctor });
    },
    execute: async (sql) => await (await services.openDoctor()).execute(settings, sql),
  };
}

async function installAgent({ env, services, found }: HostContext): Promise<boolean> {
  const installation = await (await services.openDoctor()).planSetup?.(found.path);
  if (!installation) return false;
  const { paths, warnings } = installation;
  if (paths.length > 0) env.report("Installing these files:");
  for (const path of paths) env.report(`  ${path}`);
  for (const warning of [...warnings, ...await installation.apply()]) {
    env.report(`Warning: ${warning}`);
  }
  return true;
}

function agentLogin({ env, services, settings, found }: HostContext): AgentLogin {
  return {
    readPassword: (path) => env.readSecret({ kind: "file", path }, "mysql.passwd-file"),
    async createAccount(user, password, text) {
      await using connection = await connectAsAgent(settings, {});
      const query = (sql: string) => connection.query(sql, { deadlineMs: statementMs });
      await setUpAdministrator(query, user, password);
      const trial = await connectAsAgent(readConfig({ ...found, text }), {});
      await trial.close();
    },
    writeConfig: (text) => services.writePrivate(found.path, text, { replace: true }),
  };
}

function sharedSteps(
  context: HostContext,
  yes: boolean,
  onMembersChanged: (through: Cluster) => Promise<void>,
): SharedSteps {
  const { cluster, format } = context;
  return {
    async changeMembers(local, verb, nodes) {
      const through = { ...cluster, local };
      await changeAndWait(context, through, verb, nodes);
      await onMembersChanged(through);
    },
    async followJob(number) {
      const deadlineMs = changeDeadlineMs(context);
      const quiet = format !== undefined;
      await followJob(cluster, { number, context, deadlineMs, quiet });
    },
    offerVariables: (joined) => offerVariables(context, { joined, yes }),
    async askToContinueAlone() {
      const { interactive, ask } = await context.services.openSetup();
      if (yes || !interactive) return false;
      const answer = await ask("Let one server continue alone? (yes/no)").catch(() => "");
      return /^y(es)?$/i.test(answer);
    },
  };
}

async function changeAndWait(
  context: CommandContext,
  through: Cluster,
  verb: ChangeVerb,
  nodes: readonly string[],
): Promise<void> {
  // A new replica may have to apply everything that was written during its copy.
  const change = {
    verb,
    nodes,
    wait: true,
    isStep: true,
    replaced: verb === "remove",
    limitMs: workDeadlineMs(context),
  };
  const { code, stdout, stderr } = await applyChange(through, change, context);
  context.env.report(stdout.trimEnd());
  if (code === 0) return;
  throw new CommandError("This host has not finished joining", {
    details: [stderr],
    next: "repeat xenon join",
  });
}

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
