/** Runs `xenon init`: writes the configuration for this host. */
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import { describeConfigMessage, parseConfig } from "../../agent/config/config.ts";
import { agentPort, formatEndpoint, isIpv4, isIpv6 } from "../../agent/config/endpoint.ts";
import { type ListedAddress, sameAddress } from "../../agent/config/ip_address.ts";
import { fastTiming, standardTiming } from "../../agent/config/timing.ts";
import { renderSettings, type TomlValue } from "../../agent/config/toml_text.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { joinLines } from "../../agent/diagnosis/cluster/text.ts";
import { messageOf } from "../../lib/text.ts";
import { newPassword } from "../../mysql/accounts/new_password.ts";
import {
  type CommandLine,
  integerBetween,
  type OptionsOf,
  outputOption,
  parseAddresses,
  parsePort,
  serverOptions,
} from "../arguments.ts";
import { command } from "../command.ts";
import { CommandError, exitCodes, type Outcome, success } from "../exit.ts";
import { newConfigPath, packagedConfig, resolvePath } from "../lookup.ts";
import type { Output } from "../output/formats.ts";
import type { CommandContext, Environment, SecretSource, Setup } from "../ports.ts";
import { planTls } from "../tls/certificates.ts";
import { tolerateCarrierLoss } from "./carrier.ts";
import { placeBeside } from "./private_files.ts";
import { describeServer, loginError } from "./server.ts";
import {
  inheritFromRestore,
  prepareConfiguredStaging,
  prepareStaging,
  requireLostOriginal,
} from "./staging.ts";

export const initCommand = command({
  name: "init",
  summary: "Set up the first host of a cluster",
  description:
    "Write the configuration of this host, prompting for missing values. With --invite, " +
    "use defaults instead, set up MySQL if it is empty, and start the agent",
  examples: [
    "xenon init --invite 10.0.0.2,10.0.0.3",
    "xenon init",
    "xenon init --staging --invite 10.0.1.2,10.0.1.3",
    "xenon init --address 192.168.0.109 --vip 192.168.0.11/24 --repluser rep --replpwd -",
    "xenon init --config /etc/xenon/xenon.toml --address 10.0.0.1 --repluser rep " +
    "--replpwd-file /etc/xenon/replication.passwd",
    "xenon init --address 10.0.0.1 --defaults-file /etc/my.cnf --mysqld /opt/mysql/bin/mysqld",
  ],
  options: initOptions,
  run: runInit,
});

function initOptions(line: CommandLine) {
  const own = line.option(
    "--invite <hosts>",
    "Also start the agent, and print join tokens for these hosts",
    parseAddresses,
  ).option("--address <ip>", "Address at which other nodes reach this host", parseAddress)
    .option("--port <port>", "Port of the agent", parsePort, agentPort)
    .option("--vip <ip>", "Virtual IP of the primary, as IP or IP/PREFIX", parseVip)
    .option("--read-address <ip>", "Virtual IP for readers, in the subnet of --vip", parseAddress)
    .option("--interface <name>", "Interface for the virtual IP; by default that of --address")
    .option("--repluser <name>", "Replication account", parseName)
    .option("--replpwd <password>", 'Replication password; "-" reads it from standard input')
    .option("--replpwd-file <file>", "File with the replication password (default: generated)");
  return serverOptions(own).option(
    "--secret-file <file>",
    "File with the cluster secret",
    "/etc/xenon/secret",
  )
    .option("--tls", "Use mutual TLS between the agents (default on a terminal or with --invite)")
    .option("--no-tls", "Use plain HTTP between the agents")
    .addOption(
      new Option(
        "--timing <name>",
        "Fail over after 3 s (standard) or 1 s (fast) without heartbeats",
      )
        .choices(["standard", "fast"] as const).default("standard" as const),
    )
    .option("--staging", "After a restore, leave out the repository and disable scheduled events")
    .option("--force", "Overwrite an existing configuration", false).addOption(outputOption());
}

/** Missing values are prompted for, detected, or left at their defaults. */
type InitRequest = OptionsOf<typeof initOptions>;

async function runInit(context: CommandContext, options: InitRequest): Promise<Outcome | Output> {
  const { env, services } = context;
  const { invite, force } = options;
  const path = newConfigPath(context);
  const setup = await services.openSetup();
  await setup.requireAccess?.(path);
  const text = force ? undefined : await env.readText(path);
  const exists = text !== undefined;
  if (invite !== undefined) {
    if (exists && options.staging) await prepareConfiguredStaging({ path, text }, { setup, env });
    if (!exists) await writeConfig(path, options, context);
    env.report(
      exists ? `Using the existing ${path}; other options do not change it` : `Wrote ${path}`,
    );
    return await (await services.loadJoin()).startFirstHost({ ...context, config: path }, invite);
  }
  if (options.output !== undefined) throw new InvalidArgumentError("--output needs --invite");
  if (!exists) return success(await writeConfig(path, options, context));
  throw new CommandError(`Cannot write "${path}": the file already exists`, {
    next: "view it with xenon config show, or overwrite it with --force",
  });
}

/** Also creates the secret and the certificates if they are missing. Returns a summary. */
async function writeConfig(
  path: string,
  options: InitRequest,
  context: CommandContext,
): Promise<string> {
  const { env, services } = context;
  const setup = await services.openSetup();
  const addresses = await setup.addresses();
  const prompting = { setup, env, addresses };
  const restored = await inheritFromRestore(env, path, options);
  if (restored !== null) {
    if (options.mysqlAdmin !== undefined && options.mysqlPasswdFile === undefined) {
      env.report(
        "Warning: ignoring --mysql-admin, which needs --mysql-passwd-file after a restore",
      );
    }
    const { "replication.user": user } = restored.settings;
    options = {
      ...user !== undefined && { repluser: String(user) },
      ...options,
      ...options.mysqlPasswdFile === undefined && restored.login,
    };
  }
  const request = options.invite
    ? withDefaults(options, prompting)
    : await complete(options, prompting);
  const network = networkSettings(request, addresses);
  const replication = await replicationOf(request, { env, setup });
  const server = await describeServer(options, { setup, env });
  const needsServer = options.invite || options.staging;
  if (needsServer && !server.loggedIn) throw loginError(server, "repeat the command");
  const { address, vip, secretFile } = request;
  const names = vip === undefined ? [address] : [address, vip.address];
  const tls = await planTls({ wanted: request.tls, names, secretFile, setup }, context);
  const { settings, files } = await withPasswordFiles(context, path, {
    ...restored?.settings,
    ...network,
    ...timingSettings(request),
    ...server.settings,
    ...replication,
    ...tls.settings,
  });
  const toml = render(settings);
  if (restored !== null && !options.staging) {
    await requireLostOriginal(context, { path, text: toml });
  }
  for (const file of files) await file.write();
  // Before the configuration exists, so that the same command can be repeated after a failure.
  if (options.staging) await prepareStaging({ path, text: toml }, { setup, env });
  const messages = [...server.messages, ...await tls.write()];
  const secret = await env.readText(request.secretFile);
  if (secret === undefined) {
    await services.writePrivate(request.secretFile, `${setup.newSecret()}\n`, { replace: false });
  }
  await services.writePrivate(path, toml, { replace: request.force });
  await tolerateCarrierLoss(ownAddress(address, addresses), { path, env, setup });
  return summary(request, { path, secretIsNew: secret === undefined, messages });
}

function render(settings: Settings): string {
  return renderSettings(
    new Map(Object.entries(settings)),
    'Written by xenon init. "xenon config example" describes every key.',
  );
}

/** Validates the settings, and then replaces each password with the path of a file to write. */
async function withPasswordFiles(context: CommandContext, path: string, inline: Settings) {
  validateAll(render(inline));
  const settings: Record<string, TomlValue> = { ...inline };
  const files: { write(): Promise<void> }[] = [];
  for (const name of ["mysql.passwd", "replication.passwd"]) {
    const password = String(settings[name] ?? "");
    delete settings[name];
    if (password === "") continue;
    const file = await placeBeside(context, path, { name, text: `${password}\n` });
    settings[`${name}-file`] = file.path;
    files.push(file);
  }
  return { settings, files };
}

type Complete = Omit<InitRequest, "vip"> & {
  readonly vip?: InitRequest["vip"];
  readonly address: string;
  readonly repluser: string;
};

interface Prompting {
  readonly setup: Setup;
  readonly env: Environment;
  readonly addresses: readonly ListedAddress[];
}

/** The other hosts receive the replication password when they join, so nobody needs to know it. */
function withDefaults(request: InitRequest, { setup, addresses }: Prompting): Complete {
  const own = addresses.filter((listed) =>
    ![request.vip?.address, request.readAddress].some((one) =>
      one && sameAddress(listed.address, one)
    )
  );
  const address = request.address ?? onlyAddress(own) ??
    onlyAddress(own.filter((listed) => isIpv4(listed.address)));
  if (address === null) {
    const known = own.map((listed) => listed.address).join(", ");
    throw new CommandError(`Cannot choose among the addresses of this host: ${known}`, {
      code: exitCodes.usage,
      next: "give the one that the other hosts reach with --address",
    });
  }
  const replpwd = newPassword(setup.newSecret());
  return { repluser: "repl", replpwd, tls: true, ...request, address };
}

/** Prompts for missing values on a terminal, and fails otherwise. */
async function complete(request: InitRequest, prompting: Prompting): Promise<Complete> {
  const { address, repluser } = request;
  if (!prompting.setup.interactive) {
    if (address === undefined) {
      throw new CommandError("Cannot ask for --address IP without a terminal", {
        code: exitCodes.usage,
        next: "give --address IP, see xenon help init",
      });
    }
    return { ...request, address, repluser: repluser ?? "repl" };
  }
  const only = onlyAddress(prompting.addresses);
  const own = address ?? await prompt(prompting, {
    question: `Address of this host${only === null ? "" : ` (empty for ${only})`}`,
    parse: (answer) =>
      ownAddress(parseAddress(answer === "" ? only ?? "" : answer), prompting.addresses).address,
    next: "answer with an IP address of this host, or give it with --address",
  });
  return {
    ...request,
    address: own,
    vip: request.vip ?? await prompt(prompting, {
      question: "Virtual IP of the primary (empty for none)",
      parse: (answer) => answer === "" ? undefined : virtualAddress(answer, own),
      next: "answer with IP or IP/PREFIX, or give it with --vip",
    }),
    repluser: repluser ?? await prompt(prompting, {
      question: "Replication account (empty for repl)",
      parse: (answer) => validated("replication.user", answer || "repl"),
      next: "answer with another name, or give it with --repluser",
    }),
  };
}

interface Question<Value> {
  readonly question: string;
  /** Throws if the answer is invalid. */
  readonly parse: (answer: string) => Value;
  readonly next: string;
}

/** How often a question is asked before init gives up. */
const answersMax = 5;

async function prompt<Value>(
  { setup, env }: Prompting,
  { question, parse, next }: Question<Value>,
): Promise<Value> {
  for (let tries = 1;; tries++) {
    try {
      return parse(await setup.ask(question));
    } catch (cause) {
      // Standard input was closed.
      if (cause instanceof Refusal) throw cause;
      const reason = messageOf(cause).replace(/\.$/, "");
      if (tries === answersMax) {
        throw new CommandError(`Too many invalid answers: ${reason}`, { next });
      }
      env.report(`${reason}: ${next}`);
    }
  }
}

function virtualAddress(answer: string, own: string): InitRequest["vip"] {
  const vip = parseVip(answer);
  if (vip !== undefined && sameAddress(vip.address, own)) {
    throw new RangeError(`${vip.address} is this host's own address`);
  }
  return vip;
}

/** Validates one answer as the agent would. */
function validated(key: string, value: string): string {
  const result = parseConfig(renderSettings(new Map([[key, value]])));
  const problems = result.kind === "wrong" ? result.problems : [];
  const problem = problems.find((found) => found.key === key);
  if (problem !== undefined) throw new RangeError(problem.message);
  return value;
}

type Settings = Readonly<Record<string, TomlValue>>;

function ownAddress(address: string, addresses: readonly ListedAddress[]): ListedAddress {
  const own = addresses.find((listed) => sameAddress(listed.address, address));
  if (own !== undefined) return own;
  const known = addresses.map((listed) => `${listed.address} (${listed.interface})`).join(", ");
  throw new RangeError(
    `Cannot use ${address}: it is not an address of this host, which has ${known}`,
  );
}

/** The host's routable address, if it has exactly one. */
function onlyAddress(addresses: readonly ListedAddress[]): string | null {
  const usable = addresses.filter(({ address }) => !/^(?:127\.|::1$|fe80:)/i.test(address));
  return usable.length === 1 ? usable[0]?.address ?? null : null;
}

/** The network settings of this host. */
function networkSettings(request: Complete, addresses: readonly ListedAddress[]): Settings {
  let own: ListedAddress;
  try {
    own = ownAddress(request.address, addresses);
  } catch (error) {
    throw new CommandError(messageOf(error), {
      next:
        "give an address of this host with --address. Behind NAT, then set server.endpoint to " +
        'the published address, and rpc.bind to "0.0.0.0"',
    });
  }
  const { vip, readAddress } = request;
  if (readAddress !== undefined && vip === undefined) {
    throw new CommandError("A read address needs a virtual IP for the primary", {
      code: exitCodes.usage,
      next: "add --vip IP",
    });
  }
  return {
    "server.endpoint": formatEndpoint({ host: request.address, port: request.port }),
    "replication.user": request.repluser,
    ...(vip === undefined ? {} : {
      "vip.address": vip.address,
      // By default, the virtual IP is in the subnet of the host's address.
      "vip.prefix": vip.prefix ?? own.prefix,
      "vip.interface": request.interface ?? own.interface,
      ...readAddress && { "vip.read-address": readAddress },
    }),
    "rpc.secret-file": request.secretFile,
  };
}

function timingSettings({ timing, vip }: Complete): Settings {
  const fast = { ...fastTiming, ...vip && { electionMs: fastTiming.electionMsWithVip } };
  const { electionMs, vipLeaseMs } = timing === "fast" ? fast : standardTiming;
  return { "raft.election-timeout": electionMs, ...vip && { "vip.lease": vipLeaseMs } };
}

/** Empty if the agent is to generate the password. */
async function replicationOf(
  request: Complete,
  { env, setup }: { readonly env: Environment; readonly setup: Setup },
): Promise<Settings> {
  const { replpwd: argument, replpwdFile: path } = request;
  const key = "replication.passwd";
  if (path !== undefined) {
    await env.readSecret({ kind: "file", path }, "--replpwd-file");
    return { "replication.passwd-file": resolvePath(env.workingDirectory, path) };
  }
  if (argument === undefined && !setup.interactive) return {};
  for (let tries = 1;; tries++) {
    if (argument === undefined) {
      env.report(
        `Password of "${request.repluser}" (the same on all nodes; empty to generate one):`,
      );
    }
    const password = await env.readSecret(sourceOf(argument), "--replpwd-file");
    if (password === "" && argument === undefined) return {};
    if (!/^[^\r\n]+$/.test(password)) {
      const problem = "The replication password must be one line, and not empty";
      if (argument !== undefined || tries === answersMax) {
        throw new CommandError(problem, { code: exitCodes.usage, next: "give another one" });
      }
      env.report(problem);
      continue;
    }
    try {
      return { [key]: validated(key, password) };
    } catch (error) {
      // The check of the whole configuration reports this later, with any other errors.
      if (argument !== undefined || tries === answersMax) return { [key]: password };
      env.report(messageOf(error));
    }
  }
}

function sourceOf(argument: string | undefined): SecretSource {
  if (argument === undefined) return { kind: "prompt" };
  return argument === "-" ? { kind: "stdin" } : { kind: "given", text: argument };
}

/** A configuration that the agent would reject is not written. */
function validateAll(toml: string): void {
  const result = parseConfig(toml);
  if (result.kind === "config") return;
  const messages = result.problems.map((problem) =>
    describeConfigMessage("", { ...problem, line: 0 }).trim()
  );
  throw new CommandError("Cannot write the configuration: it would be invalid", {
    next: "correct the errors above, see xenon help init",
    details: messages,
  });
}

/** What was done and the next steps. Never contains a password. */
function summary(request: Complete, { path, secretIsNew, messages }: {
  readonly path: string;
  readonly secretIsNew: boolean;
  readonly messages: readonly string[];
}): string {
  const { secretFile, port, timing } = request;
  const lines = [
    `Wrote ${path} for ${formatEndpoint({ host: request.address, port })}`,
    secretIsNew
      ? `Created a new secret in ${secretFile}; if the cluster already has one, copy that over it`
      : `Using the existing secret in ${secretFile}`,
    timing === "standard"
      ? "Standard timing: a disturbance of up to 2 s causes no failover"
      : "Fast timing: a disturbance of 1 s can cause a failover",
    ...messages,
    "Next:",
    ...nextSteps(request, path, secretIsNew).map((step, index) => `  ${index + 1}. ${step}`),
  ];
  return joinLines(lines);
}

/** A node that already had the secret is not the first one. */
function nextSteps({ port }: Complete, path: string, first: boolean): readonly string[] {
  // Only root can install the unit, and other users have their configuration elsewhere.
  const start = path === packagedConfig
    ? "systemctl enable --now xenon"
    : `start xenon agent --config ${path}`;
  const ready = `run xenon doctor --fix and fix what remains, then ${start}`;
  const form = `on one node: xenon cluster add HOST:${port},HOST:${port}`;
  if (!first) return [`on every node: ${ready}`, `when all are ready, ${form}`];
  return [
    "on this host: xenon init --invite HOST,HOST",
    "on each of those: xenon join, not xenon init",
  ];
}

export function parseName(argument: string): string {
  if (argument.trim() !== "") return argument;
  throw new InvalidArgumentError("it is empty.");
}

/** An IPv4 or IPv6 address, without brackets. */
function parseAddress(argument: string): string {
  if (isIpv4(argument) || isIpv6(argument)) return argument;
  throw new InvalidArgumentError(`"${argument}" is not an IP address.`);
}

/** IP or IP/PREFIX. */
function parseVip(
  argument: string,
): { readonly address: string; readonly prefix: number | undefined } {
  const [address = "", prefix, ...rest] = argument.split("/");
  if (rest.length > 0) throw new InvalidArgumentError(`"${argument}" is not IP/PREFIX.`);
  const most = address.includes(":") ? 128 : 32;
  return {
    address: parseAddress(address),
    prefix: prefix === undefined ? undefined : integerBetween(1, most)(prefix),
  };
}
