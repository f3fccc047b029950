/**
 * What the nodes of a cluster must have in common, and what each must have for itself. Compared by what
 * they say of themselves; what a node does not say is not known, and never counts against it.
 */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { isLoopback, parseEndpoint } from "../config/endpoint.ts";
import type { Trouble } from "../troubles/trouble.ts";
import { tooFarApart } from "./series.ts";

/** Of a node's configuration. */
export interface ConfigTraits {
  /** "10.0.0.100/24"; empty where the node has no virtual address. */
  readonly vip: string;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  /** Where its agent listens when that is an address of its own host only; else empty. */
  readonly listensLocally: string;
  /** Its file says something that its agent does not use yet. */
  readonly outdated: boolean;
}

/** Of a node's server. */
export interface ServerTraits {
  readonly uuid: string;
  readonly serverId: number;
  readonly version: string;
  readonly dataFolder: string;
  readonly lowerCaseTableNames: number;
}

/** What a node says of itself; each part is absent where it says nothing. */
export interface Traits {
  readonly id: string;
  readonly witness?: boolean | undefined;
  /** It never leads. */
  readonly superIdle?: boolean | undefined;
  readonly takesNoWrites?: boolean | undefined;
  readonly config?: ConfigTraits | undefined;
  readonly server?: ServerTraits | undefined;
}

/** Something that two nodes have in common and must not, or must have and do not. */
export interface Difference extends Trouble {
  readonly name: "server_id_twice" | "server_uuid_twice" | "settings_differ";
  readonly nodes: readonly [string, string];
  /** What is compared: a key of ours or of MySQL. */
  readonly setting: string;
}

/** What a server says of itself here. */
export function serverTraits(facts: ServerFacts): ServerTraits {
  return {
    uuid: facts.serverUuid,
    serverId: facts.serverId,
    version: facts.version.text,
    dataFolder: facts.dataFolder,
    lowerCaseTableNames: facts.lowerCaseTableNames,
  };
}

/** Everything that does not go together, pair by pair. */
export function differences(nodes: readonly Traits[]): readonly Difference[] {
  return nodes.flatMap((one, index) =>
    nodes.slice(index + 1).flatMap((other) => [
      ...addresses(one, other),
      ...configs(one, other),
      ...servers(one, other),
    ])
  );
}

/** Two that are on one host may meet at its inner address; one among others cannot be reached. */
function addresses(one: Traits, other: Traits): readonly Difference[] {
  if (isLocal(one) === isLocal(other)) return [];
  const [inner, outer] = isLocal(one) ? [one, other] : [other, one];
  const host = hostOf(inner);
  const address = inner.config?.listensLocally ?? "";
  return [difference("settings_differ", [inner, outer], {
    setting: "server.endpoint",
    what:
      `only its own host reaches ${inner.id}${
        address === "" ? "" : `, as ${host} is ${address} there`
      }` +
      `, and ${outer.id} is elsewhere`,
    cure: address === ""
      ? "set server.endpoint there to an address that all nodes reach"
      : `write the address that the others know in front of ${host} in its /etc/hosts, then restart its agent`,
  })];
}

function isLocal(node: Traits): boolean {
  return isLoopback(hostOf(node)) || (node.config?.listensLocally ?? "") !== "";
}

function hostOf({ id }: Traits): string {
  return parseEndpoint(id)?.host ?? "";
}

function configs(one: Traits, other: Traits): readonly Difference[] {
  if (one.config === undefined || other.config === undefined) return [];
  const found: Difference[] = [];
  for (
    const [name, key, unit] of [
      ["heartbeatMs", "heartbeat-timeout", "ms"],
      ["electionMs", "election-timeout", "ms"],
    ] as const
  ) {
    const [first, second] = [one.config[name], other.config[name]];
    if (first === second) continue;
    found.push(difference("settings_differ", [one, other], {
      setting: `raft.${key}`,
      what: `raft.${key} is ${first} ${unit} on ${one.id} and ${second} ${unit} on ${other.id}`,
      cure: "write the same value below [raft] on every node",
    }));
  }
  const leads = (node: Traits) => !node.witness && !node.superIdle && !node.takesNoWrites;
  const [first, second] = [one.config.vip, other.config.vip];
  if (leads(one) && leads(other) && first !== second) {
    const said = (node: Traits, vip: string) =>
      vip === "" ? `${node.id} has no virtual address` : `${node.id} has ${vip}`;
    found.push(difference("settings_differ", [one, other], {
      setting: "vip",
      what: `${said(one, first)} and ${said(other, second)}`,
      cure: "write the same address and prefix below [vip] on every node that may lead",
    }));
  }
  return found;
}

function servers(one: Traits, other: Traits): readonly Difference[] {
  const [first, second] = [one.server, other.server];
  if (first === undefined || second === undefined) return [];
  const found: Difference[] = [];
  const nodes = [one, other] as const;
  if (first.uuid === second.uuid) {
    const file = second.dataFolder === "" ? "auto.cnf" : `${second.dataFolder}/auto.cnf`;
    found.push(difference("server_uuid_twice", nodes, {
      setting: "server_uuid",
      what:
        `${one.id} and ${other.id} have one server_uuid, ${first.uuid}, as after copying a host`,
      cure: `stop the server of ${other.id}, delete ${file} there and start it`,
    }));
  }
  if (first.serverId === second.serverId) {
    found.push(difference("server_id_twice", nodes, {
      setting: "server_id",
      what: `${one.id} and ${other.id} both have server_id ${first.serverId}`,
      cure: `write another number on ${other.id}, such as server_id = ${first.serverId + 1}, ` +
        "below [mysqld] in its my.cnf and restart its server; each node needs its own",
    }));
  }
  if (first.lowerCaseTableNames !== second.lowerCaseTableNames) {
    found.push(difference("settings_differ", nodes, {
      setting: "lower_case_table_names",
      what: `lower_case_table_names is ${first.lowerCaseTableNames} on ${one.id} and ` +
        `${second.lowerCaseTableNames} on ${other.id}`,
      cure:
        "it cannot be changed in a data folder that exists: set up one of the two servers anew " +
        "with the value of the other",
    }));
  }
  if (tooFarApart(first.version, second.version)) {
    found.push(difference("settings_differ", nodes, {
      setting: "version",
      what: `${one.id} runs MySQL ${first.version} and ${other.id} ${second.version}, ` +
        "which cannot replicate from each other",
      cure: "upgrade the older one",
    }));
  }
  return found;
}

function difference(
  name: Difference["name"],
  [one, other]: readonly [Traits, Traits],
  { setting, what, cure }: {
    readonly setting: string;
    readonly what: string;
    readonly cure: string;
  },
): Difference {
  return { name, nodes: [one.id, other.id], setting, sentence: `${what}: ${cure}` };
}
