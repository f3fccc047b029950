/**
 * RPC calls for a clone: the donor describes itself and loads the plugin, and the leader creates
 * the clone account. Every node derives the account's password from a shared secret, so it is never
 * sent between agents or stored in a file.
 */
import { Buffer } from "node:buffer";
import { createHmac } from "node:crypto";
import {
  type CloneOffer,
  offerQueries,
  readOffer,
  sizeQuery,
} from "../../../backup/clone/offer.ts";
import { fixedQuery, type FixedSettings, readFixed } from "../../../backup/fixed_settings.ts";
import { type Inventory, readInventory } from "../../../backup/inventory.ts";
import { formatLine, parse, union } from "../../../mysql/gtid.ts";
import { messageOf } from "../../../lib/text.ts";
import { text } from "../../../mysql/sql/rows.ts";
import { parseVersion } from "../../../mysql/version.ts";
import { noLeaderError, RpcError, type RpcMethods } from "../../base/schemas/rpc.ts";
import { callPeer, isError, type Peers } from "../../base/schemas/calls.ts";
import type { Secret } from "../../base/config/secret.ts";
import { serve } from "../../transport/rpc/serve.ts";
import type { Input } from "../../base/schemas/methods.ts";
import { ownedOf } from "../../../mysql/facts/poll.ts";

/** The local server as a donor. */
export interface DonorServer {
  loadPlugin(): Promise<void>;
  admit(account: CloneAccount): Promise<void>;
  /** Whether its promotion is waiting for the first acknowledgement. */
  awaitsReplica(): Promise<boolean>;
  /** Whether client commits are waiting for a replica that is not connected. */
  commitsAreBlocked(): Promise<boolean>;
  ask(sql: string, deadlineMs?: number): Promise<readonly Readonly<Record<string, unknown>>[]>;
}

export interface CloneAccount {
  readonly user: string;
  readonly password: string;
}

/** The calls that a recipient's agent makes. They reject with the reason. */
export interface CopyCalls {
  /** The size of the donor's data files in bytes; null if unknown. */
  size(donor: string): Promise<number | null>;
  /**
   * The settings that the donor's data files depend on; null if unknown, as with older releases.
   */
  settings(donor: string): Promise<FixedSettings | null>;
  /** Null for a donor whose agent does not know the method. */
  inventory(donor: string): Promise<Inventory | null>;
  /** The primary's GTID set, including commits that wait for acknowledgements. */
  position(leader: string): Promise<string>;
  offer(donor: string): Promise<CloneOffer>;
  /** Creates the clone account through the leader of this member's cluster. */
  admit(member: string): Promise<void>;
}

const positionSql = "SELECT @@GLOBAL.gtid_executed AS executed, @@GLOBAL.gtid_owned AS owned";
export const CLONE_USER = "xenon_clone";

const callMs = 25_000;
const sizeMs = 5_000;
/** Before 8.0, listing the tables opens a file for each one. */
const inventoryMs = 20_000;

/** The cluster's clone account. */
export function cloneAccount(secret: Secret): CloneAccount {
  const key = Buffer.from(secret.reveal());
  const digest = createHmac("sha256", key).update("xenon clone account 1").digest("base64url");
  // The prefix satisfies password policies that require every character class.
  return { user: CLONE_USER, password: `Xc1-${digest.slice(0, 28)}` };
}

export interface CopyCallMethodsOptions {
  readonly server: DonorServer;
  readonly account: CloneAccount;
  /** This agent's id. `leader` returns the leader's id, or an empty string. */
  readonly self: string;
  readonly leader: () => string;
  readonly calls: CopyCalls;
}

/**
 * The donor's methods, the leader's `copy.position`, and `copy.admit`, which is forwarded to the
 * leader.
 */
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

/** The client side of those methods. */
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
    throw new Error(`${id} refused the clone request: ${answer.failed.because}`);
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
      if (isError(answer.failed, "methodNotFound")) return null;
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

export async function offerOf(server: Pick<DonorServer, "ask">): Promise<CloneOffer> {
  const settings = await server.ask(offerQueries.settings);
  const read = parseVersion(text(settings[0] ?? {}, "version"));
  if (!read.ok) throw new Error(read.reason);
  const [libraries, size] = await Promise.all([
    server.ask(offerQueries.libraries),
    server.ask(sizeQuery(read.version)),
  ]);
  return readOffer({ settings, libraries, size });
}
