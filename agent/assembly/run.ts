/** Starts the agent process and runs it until it receives a stop signal. */
import {
  describeConfigMessage,
  type DetailedConfig,
  type FoundConfig,
  parseConfig,
} from "../config/config.ts";
import { isJsonConfig } from "../config/json_config.ts";
import { RunningConfig } from "../config/running_config.ts";
import { discardGuess, recordStateDirectory } from "../state/config_paths.ts";
import { createDefaultSecret } from "../state/default_secret.ts";
import { checkFiles } from "../features/process/reload/check_files.ts";
import type { Log } from "../ports.ts";
import { Node } from "./node.ts";
import { createClock, within } from "../../lib/real_clock.ts";
import { checkCommandSyntax } from "../features/routing/hooks/syntax.ts";
import { lockStateDirectory } from "../state/lock.ts";
import { checkConfigMode, loadSecrets, secretWarnings } from "../credentials/secrets.ts";
import { PasswordCache } from "../credentials/password_cache.ts";
import { lockProgram, notLockedMessage } from "../host/memory_lock.ts";
import { raisePriority } from "../host/priority.ts";
import {
  findServiceManager,
  readStopPlan,
  type ServiceManager,
  type StopPlan,
} from "../host/service_manager.ts";
import { endpointsOf } from "../features/monitoring/status/endpoints.ts";
import { messageOf } from "../../lib/text.ts";
import { readOnlyPolicy } from "../../raft/election/priority.ts";
import type { State } from "../../raft/model/state.ts";
import type { NodeId } from "../../raft/model/types.ts";
import { checkAutoStart } from "../features/mysql/server/server.ts";
import { readFingerprint } from "../features/cluster/members/config_fingerprint.ts";
import { startRejoin } from "../features/data/rebuild/service.ts";
import { flushMs, openAgentLog, openRing } from "../features/process/log/open.ts";
import { openMetrics } from "../features/monitoring/metrics/service.ts";
import { configEditor } from "../features/process/reload/write_setting.ts";
import { Reload } from "../features/process/reload/reload.ts";
import { Security } from "../transport/tls/security.ts";
import { openServices } from "./build.ts";
import { openApi } from "../features/web/api/service.ts";
import { logMethods } from "../features/process/log/log_ring.ts";
import { JoinService } from "../features/cluster/join/service.ts";
import { openSettings } from "../features/mysql/settings/service.ts";
import type { VipAccess } from "../features/routing/vip/privileges.ts";
import { Runs } from "../transport/rpc/runs.ts";
import { listen } from "./listener.ts";
import { reportTo } from "../host/service_status.ts";
import type { Logger } from "../features/process/log/logger.ts";
import { readUserText } from "../../lib/text_file.ts";
import { WatcherShell } from "../features/cluster/watcher/shell.ts";

const closeMs = 200;

export interface Start {
  readonly found: FoundConfig;
  /** The parsed configuration file. */
  readonly read: DetailedConfig;
  /** The xenon version. */
  readonly version: string;
  readonly hookAccess: VipAccess | null;
  /** The command line that starts xenon. */
  readonly program: readonly string[];
}

/** Returns exit code 0 after a stop signal. Rejects if the agent cannot start or continue. */
export async function runProcess(start: Start): Promise<number> {
  const { found, read, version, hookAccess, program } = start;
  raisePriority();
  const { path, paths } = found;
  const config = new RunningConfig(read);
  const manager = findServiceManager();
  const created = await createDefaultSecret(config);
  const [loaded, commands] = await Promise.all([loadSecrets(config), checkCommandSyntax(config)]);
  if (commands.problems.length > 0) throw new Error(commands.problems.join("; "));
  const clock = createClock();
  using _lock = await lockStateDirectory(config.raft.stateDirectory);
  let node: Node | null = null;
  const ring = await openRing(config);
  using logger = openAgentLog(config, { standing: () => node?.standing(), ring });
  using watcher = new WatcherShell({ config, clock, log: logger, found, program });
  await logWarnings({ found, read }, logger, [
    ...created === null ? [] : [created],
    ...secretWarnings(config, loaded),
    ...commands.warnings,
    ...[await recordStateDirectory(found) ?? []].flat(),
  ]);
  lockProgram().then((locked) => locked || logger.write("info", notLockedMessage));
  const password = new PasswordCache(path, loaded.passwords.admin, logger);
  await password.renew();
  try {
    await using resources = new AsyncDisposableStack();
    const base = { config, clock, version, log: logger, node: () => node };
    const security = resources.use(await Security.open({ ...base, path, paths, loaded }));
    const secrets = security.follow(() => password.secret);
    const renewPassword = () => password.renew();
    const fingerprint = await readFingerprint(found, config, logger);
    const live = { secrets, renewPassword, fingerprint, pendingSettings: () => config.pending() };
    const host = { security, hookAccess, isJson: isJsonConfig(found.text) };
    const services = await openServices({ ...base, ...live, ...host }, resources);
    const { jobRunner: jobs, backups, release, location } = services;
    const guess = checkGuess(services.self, found);
    node = new Node(services, (state) => {
      watcher.update(state.role === "leader" || state.role === "fencing");
      return guess.accepts(state);
    });
    // Jobs must stop before their connections are closed.
    resources.defer(() => jobs.stop());
    const reload = new Reload({ path, config, secrets, security, logger });
    const join = await JoinService.open({ ...services, config, tls: security.tls.files });
    const check = ({ text }: FoundConfig) => checkFiles(config.withText(path, text));
    const editor = configEditor({ path, logger, check, reload: () => reload.run() });
    const methods = release.methods(node, {
      ...node.methods(),
      ...reload.methods(),
      ...editor.methods,
      ...openSettings({ ...services, configure: editor.configure }, resources),
      ...security.methods(() => reload.run()),
      ...services.methods,
      ...join.methods(),
      ...logMethods(ring, () => new Date().toISOString()),
    });
    const metrics = resources.use(openMetrics({ ...services, node, jobs }));
    const shown = release.shown(node);
    const pages = endpointsOf(shown, metrics.text);
    const runs = resources.use(new Runs(services));
    const api = resources.use(await openApi({ ...services, node, methods: runs.serve(methods) }));
    const listener = await listen({ ...services, logger, node, api, join, pages, shown });
    resources.defer(() => listener.close(closeMs));
    logger.write("info", `xenon ${version} started as node ${config.server.id}`, { pid: Deno.pid });
    jobs.resume();
    resources.use(backups).start();
    resources.defer(startRejoin(services, jobs));
    const stopPlan = () => planStop(path, config, location.service);
    const code = await runUntilSignal(node, stopPlan, logger, reload, manager);
    if (!guess.isWrong) return code;
    await resources.disposeAsync();
    // A pending write would create the discarded file again.
    await services.store.remember({});
    throw await discardGuess(found, config.raft.stateDirectory);
  } catch (error) {
    logger.write("error", messageOf(error), {});
    throw error;
  } finally {
    await logger.flush(flushMs);
  }
}

/**
 * Stops a node that the cluster knows with another state file, before it manages MySQL. Only the
 * first member list tells a new node from one whose state is in another directory.
 */
function checkGuess(self: NodeId, found: FoundConfig) {
  let isOpen = found.paths?.isGuess === true;
  const guess = { isWrong: false, accepts };
  function accepts({ durable: { member, membership } }: State): boolean {
    if (!isOpen || membership === null) return true;
    isOpen = false;
    guess.isWrong = membership.members.some((one) => one.id === self && one.member !== member);
    if (!guess.isWrong) void recordStateDirectory(found, false);
    return !guess.isWrong;
  }
  return guess;
}

/** A restart counts as a stop if the edited configuration would not let the next process resume. */
async function planStop(
  path: string,
  running: RunningConfig,
  serverUnit: string | null,
): Promise<StopPlan> {
  const plan = await readStopPlan(serverUnit);
  const text = await readUserText(path).catch(() => "");
  const next = parseConfig(text, running.vip === null);
  const resumes = next.kind === "config" && readOnlyPolicy(next.config.raft) === null &&
    next.config.vip?.address === running.vip?.address;
  return { ...plan, restarts: plan.restarts && resumes };
}

async function logWarnings(
  { found, read }: Pick<Start, "found" | "read">,
  log: Log,
  others: readonly string[],
): Promise<void> {
  const { config } = read;
  const warnings = [
    ...read.warnings.map((warning) => describeConfigMessage(found.path, warning)),
    found.hooksWarning ?? [],
    await checkConfigMode(found.path, config) ?? [],
    ...others,
  ].flat();
  for (const warning of warnings) log.write("warning", warning, {});
  // Startup does not wait for systemd's answer.
  void checkAutoStart(config).then((problem) => {
    if (problem !== null) log.write("warning", `${problem.reason}; ${problem.remedy}`, {});
  });
}

// Handles SIGHUP, SIGTERM and SIGINT while the node runs.

/** How long a stopping leader waits for its successor. */
const leaveMsMax = 15_000;

/** Runs until SIGTERM or SIGINT, then lets the node prepare its stop. Rejects if the node fails. */
async function runUntilSignal(
  node: Node,
  stopPlan: () => Promise<StopPlan>,
  logger: Logger,
  reload: Reload,
  manager: ServiceManager | null,
): Promise<number> {
  const received = Promise.withResolvers<Deno.Signal>();
  const signals = ["SIGTERM", "SIGINT"] as const;
  const listeners = signals.map((signal) => [signal, () => received.resolve(signal)] as const);
  for (const [signal, listener] of listeners) Deno.addSignalListener(signal, listener);
  const hangUp = () => {
    reload.run().catch((error) => logger.write("error", messageOf(error), {}));
  };
  Deno.addSignalListener("SIGHUP", hangUp);
  try {
    const running = node.run();
    using reports = reportTo(manager, { message: () => node.status().message, log: logger });
    const signal = await Promise.race([received.promise, running.then(() => null)]);
    reports.stopping();
    if (signal !== null) {
      logger.write("info", `Received ${signal}: stopping`, {});
      const leaving = node.leave(await stopPlan()).catch(String);
      const timeout = () => new Error("the switchover timed out");
      const refused = await within(leaveMsMax, leaving, timeout).catch(messageOf);
      if (refused !== null) logger.write("warning", `Stopping: ${refused}`, {});
    }
    node.stop();
    await running;
    return 0;
  } finally {
    for (const [signal, listener] of listeners) Deno.removeSignalListener(signal, listener);
    Deno.removeSignalListener("SIGHUP", hangUp);
  }
}
