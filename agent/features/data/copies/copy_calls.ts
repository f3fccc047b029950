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
} from "../../../../backup/physical/clone/offer.ts";
import { uncheckedRedoProblem } from "../../../../backup/physical/donor.ts";
import {
  fixedQuery,
  type FixedSettings,
  readFixed,
} from "../../../../backup/physical/fixed_settings.ts";
import { type Inventory, readInventory } from "../../../../backup/physical/inventory.ts";
import { readTargets } from "../../../../backup/restore/table_names.ts";
import { packTableList, readTableList } from "../../../../backup/physical/table_list.ts";
import { formatLine, parse, union } from "../../../../mysql/gtid.ts";
import { integer, type Query, text } from "../../../../mysql/sql/rows.ts";
import { readVersion } from "../../../../mysql/version.ts";
import { noLeaderError, RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import { callPeer, type Peers } from "../../../transport/rpc/calls.ts";
import { callSlow } from "../../../transport/rpc/slow_calls.ts";
import type { Secret } from "../../../config/secret.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import type { Input } from "../../../schemas/methods.ts";
import { ownedOf } from "../../../../mysql/facts/poll.ts";
import type { CopyControl } from "../../../../backup/physical/copy_method.ts";
import { type Clock, pollUntil } from "../../../../lib/clock.ts";
import { reminders, SharedWork, type Waiter } from "../../../../lib/long_work.ts";
import { dictionaryScanMs } from "../../../../mysql/facts/engines.ts";
import { offerFields, offerPolling, previousRelease } from "../../../schemas/previous_release.ts";
import { CLONE_USER } from "../../../schemas/jobs.ts";
import { callOrThrow } from "../../peer_calls.ts";

/** The local server as a donor. */
export interface DonorServer {
  /** False if it has to wait for the applier. */
  loadPlugin(): Promise<boolean>;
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
  size(donor: string, control: CopyControl): Promise<number | null>;
  /** The settings that the donor's data files depend on. */
  settings(donor: string): Promise<FixedSettings>;
  inventory(donor: string, control: CopyControl): Promise<Inventory>;
  /** The packed `TableList`. */
  tables(donor: string, control: CopyControl): Promise<string>;
  /** The primary's GTID set, including commits that wait for acknowledgements. */
  position(leader: string): Promise<string>;
  /** The same, once a quorum has confirmed the leader. Null if none does. */
  bound(leader: string): Promise<string | null>;
  /** Waits while a long transaction keeps the donor from loading the clone plugin. */
  offer(donor: string, control: CopyControl): Promise<CloneOffer>;
  /** Creates the clone account through the leader of this member's cluster. */
  admit(member: string): Promise<void>;
  /** Tells a member which of its files is damaged, if any. An unreachable agent is skipped. */
  checked(member: string, damaged: string | null): Promise<void>;
}

/** `owned` is read first, so a commit that ends in between is in one of the two. */
const positionSql = "SELECT @@GLOBAL.gtid_owned AS owned, @@GLOBAL.gtid_executed AS executed";

const deadlineMs = 25_000;
const queryMs = 20_000;
const scanReminderMs = 20_000;
const applierReminderMs = 5_000;
const applierEveryMs = 1_000;

/** The cluster's clone account. */
export function cloneAccount(secret: Secret): CloneAccount {
  const key = Buffer.from(secret.reveal());
  const digest = createHmac("sha256", key).update("xenon clone account 1").digest("base64url");
  // The prefix satisfies password policies that require every character class.
  return { user: CLONE_USER, password: `Xc1-${digest.slice(0, 28)}` };
}

export interface CopyCallMethodsOptions {
  readonly server: DonorServer;
  readonly clock: Clock;
  readonly account: CloneAccount;
  /** This agent's id. `leader` returns the leader's id, or an empty string. */
  readonly self: string;
  readonly leader: () => string;
  /** Waits for `confirmedBound`. */
  readonly confirm: (logged: string, since: number) => Promise<string | null>;
  readonly calls: CopyCalls;
  /** Whether crash recovery would read redo log blocks without checksums. */
  readonly hasUncheckedRedo: () => boolean;
  /** See `readTableList`. */
  readonly isSchema?: (name: string) => Promise<boolean>;
}

/**
 * The donor's methods, the leader's `copy.position`, and `copy.admit`, which is forwarded to the
 * leader.
 */
export function copyCallMethods(options: CopyCallMethodsOptions): RpcMethods {
  const { server, account, self, leader, calls, clock } = options;
  const ask = (sql: string) => server.ask(sql, queryMs);
  // A query over all tables cannot be stopped, so a repeated copy must not start another one.
  const scan = <T>(activity: string, read: (query: Query) => Promise<T>) => {
    const shared = new SharedWork<T>();
    return (waiter: Waiter) =>
      refusing(() =>
        shared.follow(waiter, async (report) => {
          const remind = (seconds: number) =>
            report(`${self} has been ${activity} for ${seconds} s`);
          using _reminders = reminders(clock, scanReminderMs, remind);
          return await read((sql) => server.ask(sql, dictionaryScanMs));
        })
      );
  };
  const size = scan("measuring its data", dataBytesOf);
  const inventory = scan("listing its tables", readInventory);
  const tables = scan(
    "listing its tables",
    async (query) => packTableList(await readTableList(query, options.isSchema)),
  );
  // `cluster follow` does not read this from the donor's status.
  const checkRedo = () => {
    if (options.hasUncheckedRedo()) throw new RpcError("refused", uncheckedRedoProblem);
  };
  return serve({
    "copy.tables": async (_, run) => ({ packed: await tables(run) }),
    "copy.targets": (names) => refusing(() => readTargets(ask, names)),
    "copy.size": async (_, run) => ({ bytes: await size(run) }),
    "copy.settings": async () => readFixed(await refusing(() => ask(fixedQuery))),
    "copy.inventory": async (_, run) => {
      checkRedo();
      return {
        ...await inventory(run),
        waiting: await refusing(() => server.awaitsReplica()),
        blocked: await refusing(() => server.commitsAreBlocked()),
      };
    },
    "copy.position": async (params) => {
      const since = clock.now();
      const [row = {}] = await refusing(() => server.ask(positionSql));
      const sets = { executed: text(row, "executed"), owned: ownedOf(text(row, "owned")) };
      const bound = params.bound ? await options.confirm(loggedOf(sets), since) : null;
      return { ...sets, ...bound !== null && { bound } };
    },
    "copy.offer": async (_, { signal, report, version }) => {
      checkRedo();
      using _reminders = reminders(clock, applierReminderMs, (seconds) =>
        report(
          `Waited ${seconds} s for ${self} to apply a long transaction, after which it can load ` +
            "the clone plugin",
        ));
      const limitMs = version === previousRelease ? offerPolling.limitMs : Infinity;
      const polling = { limitMs, everyMs: applierEveryMs, signal };
      if (!await refusing(() => pollUntil(clock, polling, () => server.loadPlugin()))) {
        throw new RpcError("busy", offerPolling.reason, { reasons: [offerPolling.reason] });
      }
      return { ...await refusing(() => offerOf(ask)), ...offerFields };
    },
    "copy.admit": async () => {
      const leading = leader();
      if (leading === "") throw new RpcError("refused", noLeaderError(true));
      await refusing(() => leading === self ? server.admit(account) : calls.admit(leading));
      return {};
    },
  });
}

/** The client side of those methods. With `clock`, a scan or an offer survives lost answers. */
export function createCopyCalls(peers: Peers, clock?: Clock): CopyCalls {
  const call = <M extends "copy.position" | "copy.admit" | "copy.settings">(
    id: string,
    method: M,
    params = {} as Input<M>,
  ) => {
    const errorPrefix = `${id} refused the clone request: `;
    return callOrThrow(peers, id, { method, params, deadlineMs, errorPrefix });
  };
  const follow = async <M extends "copy.size" | "copy.inventory" | "copy.tables" | "copy.offer">(
    id: string,
    method: M,
    { signal, report }: CopyControl,
  ) => {
    const call = { method, params: {} as Input<M>, deadlineMs, clock, signal, report };
    const answer = await callSlow(peers, id, call);
    signal.throwIfAborted();
    return answer;
  };
  const list = async <M extends "copy.inventory" | "copy.tables">(
    id: string,
    method: M,
    control: CopyControl,
  ) => {
    const answer = await follow(id, method, control);
    if ("ok" in answer) return answer.ok;
    throw new Error(`Cannot list the tables of ${id}: ${answer.failed.message}`);
  };
  return {
    checked: async (member, damaged) => {
      await callPeer(peers, member, { method: "copy.checked", params: { damaged }, deadlineMs });
    },
    size: async (donor, control) => {
      const answer = await follow(donor, "copy.size", control);
      if ("ok" in answer) return answer.ok.bytes;
      control.report(`Cannot measure the data of ${donor}: ${answer.failed.message}`);
      return null;
    },
    settings: (donor) => call(donor, "copy.settings"),
    inventory: (donor, control) => list(donor, "copy.inventory", control),
    tables: async (donor, control) => (await list(donor, "copy.tables", control)).packed,
    position: async (leader) => loggedOf(await call(leader, "copy.position")),
    bound: async (leader) => (await call(leader, "copy.position", { bound: true })).bound ?? null,
    offer: async (donor, control) => {
      const answer = await follow(donor, "copy.offer", control);
      if ("ok" in answer) return answer.ok;
      throw new Error(`${donor} refused the clone request: ${answer.failed.message}`);
    },
    admit: async (member) => void await call(member, "copy.admit"),
  };
}

function loggedOf({ executed, owned }: Readonly<Record<"executed" | "owned", string>>): string {
  return formatLine(union(parse(executed), parse(owned)));
}

export async function offerOf(query: Query): Promise<CloneOffer> {
  return readOffer({
    settings: await query(offerQueries.settings),
    libraries: await query(offerQueries.libraries),
  });
}

export async function dataBytesOf(query: Query): Promise<number> {
  const [row = {}] = await query(sizeQuery(await readVersion(query)));
  return integer(row, "bytes");
}
