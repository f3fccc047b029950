/** What the outcomes of new logins mean for the next failover. Pure. */
import { loginAdvice } from "../../mysql/client/login_advice.ts";
import type { LoginProbeResult } from "../../mysql/client/login_probe.ts";
import type { Trouble } from "./trouble.ts";

/** Whose login, and where. */
export interface Door {
  /**
   * agent: the agent at its own server. replica: a replica at its own server. member: this server as a
   * replica at another member, whose id is `id`.
   */
  readonly kind: "agent" | "replica" | "member";
  readonly id: string;
}

/** The last login at one door. */
export interface Outcome {
  readonly door: Door;
  readonly visited: LoginProbeResult;
  /** Failures in a row, or slow answers; 0 after a good one. */
  readonly times: number;
  /** When the first of them was. */
  readonly since: number;
}

export interface Scene {
  /** Id of the present leader; empty when unknown. */
  readonly leader: string;
  /** The server's setting; empty when there is none. */
  readonly initConnect: string;
}

/** A server that looks up names in vain takes many seconds for its first word. */
const slowMs = 2_000;
/** A packet may be lost, and a server may just be starting. */
const timesUnreachable = 3;
/** An account may be on its way to a server that has the leader's transactions a little later. */
const timesDenied = 2;
/** A password is changed node by node, which takes an operator some minutes. */
const passwordChangeMs = 300_000;
const wrongPassword = new Set([1045, 1698]);

/** Adds a login to what is known of its door. The same answer given again is no second failure. */
export function noted(before: Outcome | undefined, now: Outcome): Outcome {
  if (isGood(now.visited)) return { ...now, times: 0 };
  if (before === undefined || before.times === 0) return { ...now, times: 1 };
  const times = before.visited === now.visited ? before.times : before.times + 1;
  return { ...now, times, since: before.since };
}

/** One that failed and is not believed yet is worth another look soon. */
export function isOpen(outcome: Outcome): boolean {
  return outcome.times > 0 && outcome.times < timesNeeded(outcome);
}

/** All that is certain by now. */
export function loginTroubles(outcomes: readonly Outcome[], scene: Scene): readonly Trouble[] {
  const bad = outcomes.filter((one) => one.times > 0 && !isOpen(one) && matters(one, scene));
  const others = outcomes.filter(({ door }) => door.kind === "member" && door.id !== scene.leader);
  const closed = others.filter((one) => bad.includes(one));
  // Where most doors are open, whoever leads next finds enough replicas.
  const few = 2 * closed.length <= others.length;
  return bad.map((one) => {
    const passing = one.door.kind === "member" && one.door.id !== scene.leader && few;
    const found = troubleOf(one);
    return passing ? { ...found, countsAt: Infinity } : found;
  });
}

function isGood(visited: LoginProbeResult): boolean {
  return visited.kind === "in" && visited.greetingMs < slowMs;
}

function timesNeeded({ door, visited }: Outcome): number {
  // What has a number was said by the server, and no packet was lost.
  const said = visited.kind === "failed" && visited.errorNumber !== 0;
  if (door.kind === "agent" && said) return 1;
  return said || visited.kind === "in" ? timesDenied : timesUnreachable;
}

/** A server that does not lead gives the accounts their password when it does. */
function matters({ door, visited }: Outcome, { leader, initConnect }: Scene): boolean {
  if (door.kind === "agent" || visited.kind === "in") return true;
  if (door.kind === "replica" && initConnect === "") return false;
  const { errorNumber } = visited;
  const cured = errorNumber === noPlugin || wrongPassword.has(errorNumber);
  return !cured || door.id === leader;
}

function troubleOf({ door, visited, since }: Outcome): Trouble {
  const where = door.kind === "member" ? `MySQL of ${door.id}` : "its own MySQL";
  if (visited.kind === "in") {
    const seconds = Math.round(visited.greetingMs / 1_000);
    return {
      name: "login_slow",
      sentence:
        `a login at ${where} waits ${seconds} s for the server's first word, as it looks up ` +
        "names: set skip_name_resolve=ON in my.cnf there, or mend its name server",
    };
  }
  const { errorNumber } = visited;
  const said = saidBy(visited);
  if (door.kind === "agent") {
    const remedy = wrongPassword.has(errorNumber)
      ? "correct passwd below [mysql] of its configuration, which it reads again at once, or the account"
      : loginAdvice({ errno: errorNumber, code: visited.code ?? "" });
    return {
      name: "agent_login_failed",
      sentence:
        `a new login of the agent at ${where} fails (${said}): ${remedy}; sessions of before still work`,
    };
  }
  if (door.kind === "replica" || errorNumber === aborted) {
    return {
      name: "init_connect_unsafe",
      sentence:
        `${where} throws replicas out (${said}), as its init_connect fails for them: there, ` +
        "SET GLOBAL init_connect = '' and remove it from my.cnf, or exempt the replication accounts " +
        "by GRANT CONNECTION_ADMIN (in 5.7: SUPER)",
    };
  }
  if (wrongPassword.has(errorNumber)) {
    return {
      name: "replica_login_failed",
      sentence: `${where} refuses replication.passwd of this node (${said}): correct it here, or ` +
        "finish its change on the other nodes",
      countsAt: since + passwordChangeMs,
    };
  }
  return {
    name: "replica_login_failed",
    sentence: `this server could not replicate from ${door.id} if that one led (${said}): see ` +
      "bind_address and the accounts there, and firewalls between the two",
  };
}

/** The server's words with their number, and without that of the session: the same again is no news. */
function saidBy({ errorNumber, because }: LoginProbeResult & { readonly kind: "failed" }): string {
  const said = because.replace(/^Cannot (?:connect to|run ".*" on) \S+: /, "")
    .replace(/\bconnection \d+/, "connection");
  return errorNumber === 0 ? said : `${errorNumber}: ${said}`;
}

/** ER_PLUGIN_IS_NOT_LOADED: an upgraded server does not know how such an account logs in. */
const noPlugin = 1524;
/** ER_NEW_ABORTING_CONNECTION: "init_connect command failed". */
const aborted = 1184;
