/** Detects the local MySQL for `xenon init`, and tests the login that the agent will use. */
import type { TomlValue } from "../../agent/config/toml_text.ts";
import { CommandError } from "../exit.ts";
import type { Environment, LoginResult, MysqlLocation, Setup } from "../ports.ts";
import { resolvePath } from "../lookup.ts";

/** The options of `xenon init` that describe the server. */
interface ServerOptions {
  readonly mysqlPort: number;
  readonly mysqlAdmin?: string;
  readonly mysqlSocket?: string;
  readonly mysqlPasswdFile?: string | undefined;
  readonly mysqld?: string;
  readonly service?: string;
  readonly defaultsFile?: string;
  /** With --invite, the detected unit is used without a question. */
  readonly invite?: readonly string[];
}

/** Settings for [mysql], and messages for the operator. */
interface Detected {
  readonly settings: Readonly<Record<string, TomlValue>>;
  readonly messages: readonly string[];
  readonly loggedIn: boolean;
}

interface Ports {
  readonly setup: Setup;
  readonly env: Environment;
}

const defaultAdmin = "root";
const triesMax = 5;

export async function describeServer(request: ServerOptions, ports: Ports): Promise<Detected> {
  const { setup } = ports;
  const { mysqlSocket = null, mysqlPort: port } = request;
  const found = await setup.findServer({ socket: mysqlSocket, port });
  const running = found?.service ?? null;
  const service = request.service ?? (request.invite ? running : await confirmUnit(running, setup));
  // Another port may belong to a server with other option files.
  const isUsual = request.mysqld === undefined && port === 3306;
  const readsOptions = found === null && (isUsual || request.defaultsFile !== undefined);
  const socket = mysqlSocket ?? found?.socket ??
    (readsOptions && await setup.configuredSocket?.(request.defaultsFile, request.mysqld) || null);
  const login = await tryLogin(request, { socket, port }, ports);
  const settings = Object.entries({
    "mysql.admin": request.mysqlAdmin ?? defaultAdmin,
    "mysql.port": port,
    "mysql.socket": socket,
    "mysql.mysqld": request.mysqld ?? found?.mysqld ?? null,
    "mysql.service": service,
    "mysql.defaults-file": request.defaultsFile ?? found?.defaultsFile ?? null,
    ...login.settings,
  }).flatMap(([key, value]) => value === null ? [] : [[key, value]]);
  const unit = service === null ? "the agent starts it" : `systemd starts it as ${service}`;
  const details = found?.socket ? `its socket is ${found.socket}, ${unit}` : unit;
  const detected = found === null ? [] : [`Found MySQL (pid ${found.pid}): ${details}`];
  return {
    ...login,
    settings: Object.fromEntries(settings),
    messages: [...detected, ...login.messages],
  };
}

/** For a command that cannot continue without the server. */
export function loginError({ messages }: Detected, retry: string): CommandError {
  return new CommandError("Cannot log in to MySQL on this host", {
    details: messages,
    next: `start it, or pass --mysql-admin and --mysql-passwd-file, and ${retry}`,
  });
}

async function confirmUnit(service: string | null, setup: Setup): Promise<string | null> {
  if (service === null || !setup.interactive) return service;
  const question = `systemd unit of MySQL (empty for ${service}, - to let the agent start mysqld)`;
  const answer = await setup.ask(question);
  return answer === "-" ? null : answer || service;
}

/** Tries an empty password first, because root often needs none on the socket. */
async function tryLogin(
  { mysqlAdmin: user = defaultAdmin, mysqlPasswdFile: path }: ServerOptions,
  location: MysqlLocation,
  { setup, env }: Ports,
): Promise<Detected> {
  const option = "--mysql-passwd-file";
  const logIn = async (password: string) => {
    const login = await setup.tryLogin(location, { user, password });
    if (login.kind !== "unsupported") {
      return { kind: login.kind, messages: describe(login, location) };
    }
    throw new CommandError(`Cannot use the server of this host: ${login.reason}`, {
      next: "replace it with MySQL, then run xenon init again",
    });
  };
  if (path !== undefined) {
    const { kind, messages } = await logIn(await env.readSecret({ kind: "file", path }, option));
    return {
      settings: { "mysql.passwd-file": resolvePath(env.workingDirectory, path) },
      messages,
      loggedIn: kind === "in",
    };
  }
  const { kind, messages } = await logIn("");
  if (kind === "in") {
    return {
      settings: {},
      messages: [`MySQL accepts "${user}" without a password`, ...messages],
      loggedIn: true,
    };
  }
  if (!setup.interactive) {
    const next = kind === "unreachable"
      ? "Start MySQL, then run xenon doctor to test the agent's login"
      : `Set mysql.passwd or mysql.passwd-file to the password of "${user}"`;
    return { settings: {}, messages: [...messages, next], loggedIn: false };
  }
  // The operator should know that the password cannot be tested.
  if (kind === "unreachable") env.report(messages.join());
  for (let tries = 1;; tries++) {
    env.report(`Password of "${user}", the agent's account on this MySQL:`);
    const password = await env.readSecret({ kind: "prompt" }, option);
    const { kind, messages } = await logIn(password);
    if (kind !== "refused") {
      return { settings: { "mysql.passwd": password }, messages, loggedIn: kind === "in" };
    }
    const next = "repeat the command with the correct password";
    if (tries === triesMax) throw new CommandError(messages.join(), { next });
    env.report(messages.join());
  }
}

function describe(login: LoginResult, { socket }: MysqlLocation): readonly string[] {
  if (login.kind === "in") {
    const required = login.lacks.map((reason) => `  - ${reason}`);
    return required.length === 0 ? [] : ["Before this MySQL can be a member:", ...required];
  }
  // MySQL's error names the account that it matched, which may not be the intended one.
  const { reason: error } = login;
  const account = /user ('[^']*'@'[^']*')/.exec(error)?.[1];
  if (account === undefined) return [`Cannot test the MySQL login: ${error}`];
  const hint = socket === null && !account.endsWith("'localhost'")
    ? "; a localhost account needs the socket, see --mysql-socket"
    : "";
  return [`MySQL rejects the agent's login as ${account}: ${error}${hint}`];
}
