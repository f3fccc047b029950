/** Runs `xenon init`: a configuration for this host out of few words. */
import { describeConfigMessage, parseConfig } from "../../agent/config/config.ts";
import { formatEndpoint } from "../../agent/config/endpoint.ts";
import { type ListedAddress, sameAddress } from "../../agent/vip/vip_commands.ts";
import { describeServer } from "./server.ts";
import { CommandError, exitCodes, type Outcome, success } from "../exit.ts";
import { packagedConfig } from "../lookup.ts";
import type { SecretSource, Setup, Surroundings, World } from "../ports.ts";
import { renderSettings, type TomlValue } from "../config/toml_text.ts";
import { type InitCommand, type InitRequest, parseAddress, parseVip } from "./command.ts";
import { messageOf } from "../../lib/message_of.ts";

/** The least time in which the lease of an address ends before others elect. */
const electionMsWithVip = 1200;

/** The runner of the command. */
export async function runInit(command: InitCommand, around: Surroundings): Promise<Outcome> {
  const { world, programs } = around;
  const path = command.common.config ?? (world.env("XENON_CONFIG") || packagedConfig);
  if (!command.wish.force && await world.readText(path) !== undefined) {
    throw new CommandError(`Cannot write "${path}" as it exists already`, {
      next: "look at it with xenon config show, or overwrite it with --force",
    });
  }
  const setup = await programs.openSetup();
  const addresses = await setup.addresses();
  const wish = await complete(command.wish, { setup, world, addresses });
  const place = placeOf(wish, addresses);
  const replication = await replicationOf(wish, world);
  const server = await describeServer(wish, { setup, world });
  const settings = { ...place, ...server.settings, ...replication };
  const toml = renderSettings(new Map(Object.entries(settings)), {
    head: ["Written by xenon init. Every other setting has the default of config.example.toml."],
  });
  checkWhole(toml);
  const secret = await world.readText(wish.secretFile);
  if (secret === undefined) {
    await programs.writePrivate(wish.secretFile, `${setup.newSecret()}\n`, { replace: false });
  }
  await programs.writePrivate(path, toml, { replace: wish.force });
  return success(story(wish, { path, secretIsNew: secret === undefined, told: server.told }));
}

type Complete = InitRequest & { readonly address: string; readonly replicationUser: string };

interface Asking {
  readonly setup: Setup;
  readonly world: World;
  readonly addresses: readonly ListedAddress[];
}

/** Asks for what is missing, where somebody can be asked. */
async function complete(wish: InitRequest, asking: Asking): Promise<Complete> {
  const { address, replicationUser } = wish;
  const password = wish.replicationPassword ?? wish.replicationPasswordFile;
  if (!asking.setup.interactive) {
    const missing = [
      ...(address === undefined ? ["--address IP"] : []),
      ...(password === undefined ? ["--replpwd-file FILE"] : []),
    ];
    if (address === undefined || password === undefined) {
      throw new CommandError(`Cannot ask for ${missing.join(" and ")} as this is no terminal`, {
        code: exitCodes.usage,
        next: `give ${missing.join(" and ")}, see xenon help init`,
      });
    }
    return { ...wish, address, replicationUser: replicationUser ?? "repl" };
  }
  const only = onlyAddress(asking.addresses);
  const own = address ?? await answered(asking, {
    question: `Address of this host${only === null ? "" : ` (empty for ${only})`}`,
    parse: (answer) =>
      ownAddress(parseAddress(answer === "" ? only ?? "" : answer), asking.addresses).address,
    next: "answer with an IP address of this host, or give it with --address",
  });
  return {
    ...wish,
    address: own,
    vip: wish.vip ?? await answered(asking, {
      question: "Virtual address of the leader (empty for none)",
      parse: (answer) => answer === "" ? undefined : virtualAddress(answer, own),
      next: "answer with IP or IP/PREFIX, or give it with --vip",
    }),
    replicationUser: replicationUser ?? await answered(asking, {
      question: "Account that replicas connect with (empty for repl)",
      parse: (answer) => accepted("replication.user", answer || "repl"),
      next: "answer with another name, or give it with --repluser",
    }),
  };
}

interface Wanted<Value> {
  readonly question: string;
  /** Throws what is wrong with an answer. */
  readonly parse: (answer: string) => Value;
  readonly next: string;
}

/** A wrong answer costs this answer only; who is wrong so often needs another way. */
const answersMax = 5;

async function answered<Value>(
  { setup, world }: Asking,
  { question, parse, next }: Wanted<Value>,
): Promise<Value> {
  for (let tries = 1;; tries++) {
    try {
      return parse(await setup.ask(question));
    } catch (cause) {
      // Nobody answers any more.
      if (cause instanceof CommandError) throw cause;
      const because = messageOf(cause).replace(/\.$/, "");
      if (tries === answersMax) throw new CommandError(`Cannot go on: ${because}`, { next });
      world.say(`${because}: ${next}`);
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

/** What the agent would refuse is refused when it is said. */
function accepted(key: string, value: string): string {
  const result = parseConfig(renderSettings(new Map([[key, value]]), { head: [] }));
  const problems = result.kind === "wrong" ? result.problems : [];
  const problem = problems.find((one) => one.key === key);
  if (problem !== undefined) throw new RangeError(problem.sentence);
  return value;
}

type Settings = Readonly<Record<string, TomlValue>>;

/** The address as this host has it. */
function ownAddress(address: string, addresses: readonly ListedAddress[]): ListedAddress {
  const own = addresses.find((one) => sameAddress(one.address, address));
  if (own !== undefined) return own;
  const known = addresses.map((one) => `${one.address} (${one.interface})`).join(", ");
  throw new RangeError(
    `Cannot use ${address} as no interface of this host carries it, they have ${known}`,
  );
}

/** The one that others can use, where there is no choice. */
function onlyAddress(addresses: readonly ListedAddress[]): string | null {
  const usable = addresses.filter(({ address }) => !/^(?:127\.|::1$|fe80:)/i.test(address));
  return usable.length === 1 ? usable[0]?.address ?? null : null;
}

/** Where this host is. */
function placeOf(wish: Complete, addresses: readonly ListedAddress[]): Settings {
  let own: ListedAddress;
  try {
    own = ownAddress(wish.address, addresses);
  } catch (error) {
    throw new CommandError(messageOf(error), {
      next: "name an address of this host with --address",
    });
  }
  const { vip } = wish;
  return {
    "server.endpoint": formatEndpoint({ host: wish.address, port: wish.port }),
    "replication.user": wish.replicationUser,
    ...(vip === undefined ? {} : {
      "raft.election-timeout": electionMsWithVip,
      "vip.address": vip.address,
      // It belongs into the network of the host's own address.
      "vip.prefix": vip.prefix ?? own.prefix,
      "vip.interface": wish.interface ?? own.interface,
    }),
    "rpc.secret-file": wish.secretFile,
  };
}

/** Passwords go where they came from: a file is named, everything else stands in the configuration. */
async function replicationOf(wish: Complete, world: World): Promise<Settings> {
  const { replicationPassword: word, replicationPasswordFile: path } = wish;
  const key = "replication.passwd";
  if (path !== undefined) {
    await world.readSecret({ kind: "file", path }, "--replpwd-file");
    return { "replication.passwd-file": path };
  }
  for (let tries = 1;; tries++) {
    if (word === undefined) {
      world.say(`Password of "${wish.replicationUser}", on all nodes the same:`);
    }
    const password = await world.readSecret(sourceOf(word), "--replpwd-file");
    try {
      return { [key]: accepted(key, password) };
    } catch (error) {
      // The whole configuration is judged later, with all that is wrong.
      if (word !== undefined || tries === answersMax) return { [key]: password };
      world.say(messageOf(error));
    }
  }
}

function sourceOf(word: string | undefined): SecretSource {
  if (word === undefined) return { kind: "prompt" };
  return word === "-" ? { kind: "stdin" } : { kind: "given", text: word };
}

/** The agent would refuse it, so it is not even written. */
function checkWhole(toml: string): void {
  const result = parseConfig(toml);
  if (result.kind === "config") return;
  const sentences = result.problems.map((problem) =>
    describeConfigMessage("", { ...problem, line: 0 }).trim()
  );
  throw new CommandError("Cannot make a configuration of this", {
    next: "correct what is named above, see xenon help init",
    details: sentences,
  });
}

/** What was done, and what is left to do. Never holds a password. */
function story(
  wish: Complete,
  { path, secretIsNew, told }: {
    readonly path: string;
    readonly secretIsNew: boolean;
    readonly told: readonly string[];
  },
): string {
  const { secretFile, port, vip } = wish;
  const lines = [
    `Wrote ${path} for ${formatEndpoint({ host: wish.address, port })}`,
    secretIsNew
      ? `Made a new secret in ${secretFile}; if the cluster has one already, put that in its place`
      : `Took the secret that is in ${secretFile}`,
    ...(vip === undefined ? [] : [
      `Set election-timeout to ${electionMsWithVip} ms for the virtual address ${vip.address}`,
    ]),
    ...told,
    "Next:",
    ...nextSteps(wish, secretIsNew).map((step, index) => `  ${index + 1}. ${step}`),
  ];
  return lines.map((line) => `${line}\n`).join("");
}

/** Whoever has the secret from another node is not the first one. */
function nextSteps({ secretFile, port }: Complete, first: boolean): readonly string[] {
  const ready = "xenon doctor until it finds nothing to mend, then systemctl enable --now xenon";
  const form = `on one node: xenon cluster add HOST:${port},HOST:${port}`;
  if (!first) return [`here, as on each node: ${ready}`, `when all are ready, ${form}`];
  return [
    `every other node needs this secret first, mode 0600: scp -p ${secretFile} HOST:${secretFile}`,
    "run xenon init on each of them, with the same --vip and replication password",
    `on each: ${ready}`,
    form,
  ];
}
