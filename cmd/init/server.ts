/** What `xenon init` finds out about the MySQL server of this host, by looking and by logging in. */
import { CommandError } from "../exit.ts";
import type { FoundServer, MysqlPlace, Setup, Welcome, World } from "../ports.ts";
import type { TomlValue } from "../config/toml_text.ts";
import type { InitRequest } from "./command.ts";

/** Settings of [mysql], and what to tell about them. */
export interface ServerPart {
  readonly settings: Readonly<Record<string, TomlValue>>;
  readonly told: readonly string[];
}

/** A person who is wrong so often does not know the password. */
const triesMax = 5;

/** Finds the server, lets a person confirm its unit, and tries the login that the agent will use. */
export async function describeServer(
  wish: InitRequest,
  { setup, world }: { readonly setup: Setup; readonly world: World },
): Promise<ServerPart> {
  const found = await setup.findServer({ socket: wish.mysqlSocket ?? null, port: wish.mysqlPort });
  const service = wish.service ?? await unitOf(found, setup);
  const place = { socket: wish.mysqlSocket ?? found?.socket ?? null, port: wish.mysqlPort };
  const login = await tryLogin(wish, { setup, world, place });
  const settings = {
    "mysql.admin": wish.mysqlAdmin,
    "mysql.port": wish.mysqlPort,
    "mysql.socket": place.socket ?? undefined,
    "mysql.mysqld": wish.mysqld ?? found?.mysqld ?? undefined,
    "mysql.service": service ?? undefined,
    "mysql.defaults-file": wish.defaultsFile ?? found?.defaultsFile ?? undefined,
    ...login.settings,
  };
  return {
    // What nobody said and nothing shows is left to the defaults.
    settings: Object.fromEntries(
      Object.entries(settings).flatMap(([key, value]) => value === undefined ? [] : [[key, value]]),
    ),
    told: [...found === null ? [] : [describeFound(found, service)], ...login.told],
  };
}

async function unitOf(found: FoundServer | null, setup: Setup): Promise<string | null> {
  const service = found?.service ?? null;
  if (service === null || !setup.interactive) return service;
  const question =
    `systemd unit of MySQL (empty for ${service}, - if the agent shall start mysqld)`;
  const answer = await setup.ask(question);
  return answer === "-" ? null : answer || service;
}

function describeFound({ pid, socket }: FoundServer, service: string | null): string {
  const unit = service === null ? "the agent starts it" : `systemd starts it as ${service}`;
  return `Found MySQL (pid ${pid}): ${socket === null ? "" : `its socket is ${socket}, `}${unit}`;
}

/** Nobody is asked for the password of a server that can never be a member. */
function refuseForeign(welcome: Welcome): void {
  if (welcome.kind !== "foreign") return;
  throw new CommandError(`Cannot use the server of this host: ${welcome.because}`, {
    next: "install MySQL in its place, then run xenon init again",
  });
}

interface Trying {
  readonly setup: Setup;
  readonly world: World;
  readonly place: MysqlPlace;
}

/** Without a password first: root often needs none on the socket, and a person then none to type. */
async function tryLogin(wish: InitRequest, { setup, world, place }: Trying): Promise<ServerPart> {
  const { mysqlAdmin: user, mysqlPasswordFile: path } = wish;
  const check = "--mysql-passwd-file";
  if (path !== undefined) {
    const password = await world.readSecret({ kind: "file", path }, check);
    const welcome = await setup.visit(place, { user, password });
    refuseForeign(welcome);
    const told = welcome.kind === "in" ? toMend(welcome) : [refusal(welcome.because, place)];
    return { settings: { "mysql.passwd-file": path }, told };
  }
  const bare = await setup.visit(place, { user, password: "" });
  refuseForeign(bare);
  if (bare.kind === "in") {
    const told = [`MySQL lets "${user}" in without a password`, ...toMend(bare)];
    return { settings: {}, told };
  }
  if (!setup.interactive) {
    const next = bare.kind === "silent"
      ? "Start MySQL: xenon doctor then says whether it lets the agent in"
      : `Write the password of "${user}" as mysql.passwd or mysql.passwd-file`;
    return { settings: {}, told: [refusal(bare.because, place), next] };
  }
  // Whoever types a password for a server that is down should know that.
  if (bare.kind === "silent") world.say(refusal(bare.because, place));
  for (let tries = 1;; tries++) {
    world.say(`Password of "${user}", the agent's account on this MySQL:`);
    const password = await world.readSecret({ kind: "prompt" }, check);
    const settings = { "mysql.passwd": password };
    const welcome = await setup.visit(place, { user, password });
    refuseForeign(welcome);
    if (welcome.kind === "in") return { settings, told: toMend(welcome) };
    const because = refusal(welcome.because, place);
    if (welcome.kind === "silent") return { settings, told: [because] };
    if (tries === triesMax) {
      throw new CommandError(because, { next: "find out the password first" });
    }
    world.say(because);
  }
}

function toMend({ lacks }: Welcome & { readonly kind: "in" }): readonly string[] {
  if (lacks.length === 0) return [];
  return ["Before this MySQL can be a member:", ...lacks.map((reason) => `  - ${reason}`)];
}

/** The account that MySQL takes us for is not always the one that was meant. */
function refusal(said: string, { socket }: MysqlPlace): string {
  const seen = /user ('[^']*'@'[^']*')/.exec(said)?.[1];
  if (seen === undefined) return `The login at MySQL could not be tried: ${said}`;
  const account = `MySQL takes the agent for ${seen} and does not let that account in: ${said}`;
  return socket === null && !seen.endsWith("'localhost'")
    ? `${account}; an account of localhost is let in through the socket, see --mysql-socket`
    : account;
}
