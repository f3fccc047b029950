/**
 * What agents ask each other for a copy by clone: the donor what it is and to load the plugin, the
 * leader to create the account. The account's password is worked out by every node from a secret that
 * all of them have, so it never travels between agents and stands in no file.
 */
import { Buffer } from "node:buffer";
import { createHmac } from "node:crypto";
import { type CloneOffer, offerQueries, readOffer, sizeQuery } from "../../backup/clone/offer.ts";
import { fixedQuery, type FixedSettings, readFixed } from "../../backup/fixed_settings.ts";
import { type Inventory, readInventory } from "../../backup/inventory.ts";
import { ownedOf } from "../../mysql/facts/facts.ts";
import { formatLine, parse, union } from "../../mysql/gtid.ts";
import { messageOf } from "../../lib/message_of.ts";
import { text } from "../../mysql/sql/rows.ts";
import { parseVersion } from "../../mysql/version.ts";
import { noLeaderError } from "../operations/no_leader.ts";
import type { Peers } from "../ports.ts";
import type { Secret } from "../config/secret.ts";
import { RpcError, type RpcMethods } from "../rpc/wire_rpc.ts";
import { callPeer } from "../rpc/call_peer.ts";
import { serve } from "../rpc/serve.ts";
import type { Input } from "../rpc/methods.ts";

/** The server beside this agent, as a donor. */
export interface DonorServer {
  loadPlugin(): Promise<void>;
  admit(account: CloneAccount): Promise<void>;
  /** Does it wait for the first acknowledgement after its election? */
  awaitsReplica(): Promise<boolean>;
  /** Do commits of clients wait for a replica that is not connected? */
  commitsAreBlocked(): Promise<boolean>;
  ask(sql: string, deadlineMs?: number): Promise<readonly Readonly<Record<string, unknown>>[]>;
}

export interface CloneAccount {
  readonly user: string;
  readonly password: string;
}

/** What a joiner's agent asks the others. Rejects with the reason. */
export interface CopyCalls {
  /** Bytes of a donor's data files; null where it does not say. */
  size(donor: string): Promise<number | null>;
  /** What a copy of its data depends on; null where it does not say, as agents of earlier versions. */
  settings(donor: string): Promise<FixedSettings | null>;
  /** Null for a donor whose agent does not know the method. */
  inventory(donor: string): Promise<Inventory | null>;
  /** Everything that a leader has committed, the commits that wait for acknowledgements too. */
  position(leader: string): Promise<string>;
  offer(donor: string): Promise<CloneOffer>;
  /** Creates the account, through whoever leads the cluster of this member. */
  admit(member: string): Promise<void>;
}

const positionSql = "SELECT @@GLOBAL.gtid_executed AS executed, @@GLOBAL.gtid_owned AS owned";
export const CLONE_USER = "xenon_clone";

const callMs = 25_000;
const sizeMs = 5_000;
/** Before 8.0 the list of tables opens a file for each of them. */
const inventoryMs = 20_000;

/** The account that clones the servers of this cluster. */
export function cloneAccount(secret: Secret): CloneAccount {
  const key = Buffer.from(secret.reveal());
  const digest = createHmac("sha256", key).update("xenon clone account 1").digest("base64url");
  // Some password policies want each kind of character.
  return { user: CLONE_USER, password: `Xc1-${digest.slice(0, 28)}` };
}

export interface CopyCallMethodsOptions {
  readonly server: DonorServer;
  readonly account: CloneAccount;
  /** Id of this agent, and of the leader as it knows it; empty when it knows none. */
  readonly self: string;
  readonly leader: () => string;
  readonly calls: CopyCalls;
}

/** The methods of a donor, `copy.position` of a leader, and `copy.admit`, which a member passes on to its leader. */
export function copyCallMethods(options: CopyCallMethodsOptions): RpcMethods {
  const { server, account, self, leader, calls } = options;
  const refuse = (error: unknown) => {
    throw new RpcError("refused", messageOf(error));
  };
  return serve({
    "copy.size": async () => {
      const offer = await offerOf(server).catch(refuse);
      return { bytes: offer.dataBytes };
    },
    "copy.settings": async () => readFixed(await server.ask(fixedQuery).catch(refuse)),
    "copy.inventory": async () => ({
      ...await readInventory((sql) => server.ask(sql, inventoryMs)).catch(refuse),
      waiting: await server.awaitsReplica().catch(refuse),
      blocked: await server.commitsAreBlocked().catch(refuse),
    }),
    "copy.position": async () => {
      const [row = {}] = await server.ask(positionSql).catch(refuse) ?? [];
      return { executed: text(row, "executed"), owned: ownedOf(text(row, "owned")) };
    },
    "copy.offer": async () => {
      await server.loadPlugin().catch(refuse);
      return await offerOf(server).catch(refuse);
    },
    "copy.admit": async () => {
      const leading = leader();
      if (leading === "") refuse(new Error(noLeaderError(true)));
      await (leading === self ? server.admit(account) : calls.admit(leading)).catch(refuse);
      return {};
    },
  });
}

/** The same over the network. */
export function createCopyCalls(peers: Peers): CopyCalls {
  const call = async <M extends "copy.position" | "copy.offer" | "copy.admit">(
    id: string,
    method: M,
  ) => {
    const answer = await callPeer(peers, id, {
      method,
      params: {} as Input<M>,
      deadlineMs: callMs,
    });
    if ("ok" in answer) return answer.ok;
    throw new Error(`${id} does not help with the copy: ${answer.failed.because}`);
  };
  return {
    size: async (donor) => {
      const answer = await callPeer(peers, donor, {
        method: "copy.size",
        params: {},
        deadlineMs: sizeMs,
      });
      return "ok" in answer ? answer.ok.bytes : null;
    },
    settings: async (donor) => {
      const answer = await callPeer(peers, donor, {
        method: "copy.settings",
        params: {},
        deadlineMs: sizeMs,
      });
      return "ok" in answer ? answer.ok : null;
    },
    inventory: async (donor) => {
      const answer = await callPeer(peers, donor, {
        method: "copy.inventory",
        params: {},
        deadlineMs: callMs,
      });
      if ("ok" in answer) return answer.ok;
      if (answer.failed.name === "methodNotFound") return null;
      throw new Error(`Cannot list the tables of ${donor}: ${answer.failed.because}`);
    },
    position: async (leader) => {
      const { executed, owned } = await call(leader, "copy.position");
      return formatLine(union(parse(executed), parse(owned)));
    },
    offer: (donor) => call(donor, "copy.offer"),
    admit: async (member) => void await call(member, "copy.admit"),
  };
}

async function offerOf(server: DonorServer): Promise<CloneOffer> {
  const settings = await server.ask(offerQueries.settings);
  const read = parseVersion(text(settings[0] ?? {}, "version"));
  if (!read.ok) throw new Error(read.because);
  const [libraries, size] = await Promise.all([
    server.ask(offerQueries.libraries),
    server.ask(sizeQuery(read.version)),
  ]);
  return readOffer({ settings, libraries, size });
}
