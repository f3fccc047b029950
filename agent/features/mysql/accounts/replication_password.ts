/**
 * The replication password of a node whose configuration has none.
 *
 * A new cluster derives it from the secret, on which its nodes already agree. From then on it is kept in
 * the state directory, so a rotation of the secret does not change it. A follower takes its leader's,
 * and a new node that of the member that adds it.
 */
import { isDeepStrictEqual } from "node:util";
import { mayExist, writeAtomically } from "../../../../lib/files.ts";
import { Periodic } from "../../../../lib/periodic.ts";
import { messageOf } from "../../../../lib/text.ts";
import {
  accountRows,
  accountsQuery,
  anyHost,
  replicationAccount,
} from "../../../../mysql/accounts/replication_account.ts";
import { quoteAccount } from "../../../../mysql/sql/quote.ts";
import { replicas } from "../../../../raft/model/quorum.ts";
import { formatPasswords } from "../../../credentials/secret_ring.ts";
import {
  derivedPassword,
  hasAutomaticPassword,
  storedPasswordPath,
} from "../../../credentials/secrets.ts";
import { failedCheck } from "../../../diagnosis/registry/finding.ts";
import { defaultJsonPassword } from "../../../schemas/previous_release.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { callEach, callPeer } from "../../../transport/rpc/calls.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { AgentContext } from "../../context.ts";

const everyMs = 2_000;
const read = { method: "password.read", params: {}, deadlineMs: 2_000 } as const;

export class ReplicationPassword implements Disposable {
  readonly #context: AgentContext;
  readonly #tick: Periodic;
  /** The accounts still have the password that the previous release used if none was configured. */
  #isUnset = false;
  /** The leader whose password this node has. */
  #learnedFrom = "";
  #lastError = "";

  private constructor(context: AgentContext) {
    this.#context = context;
    this.#tick = new Periodic({
      clock: context.clock,
      intervalMs: everyMs,
      run: () => this.#run(),
    });
  }

  /** `isJson`: the configuration is a radondb/xenon file. */
  static async open(context: AgentContext, isJson: boolean): Promise<ReplicationPassword> {
    const { config, store, secrets } = context;
    const password = new ReplicationPassword(context);
    if (!hasAutomaticPassword(config)) return password;
    // The secret of a node outside a cluster may have been replaced since its last start.
    if (store.current.durable.membership === null) {
      await password.#store([derivedPassword(secrets.rpcSecret)]);
    } else if (!await mayExist(storedPasswordPath(config))) {
      password.#isUnset = true;
      secrets.passwords.replication.replace([isJson ? defaultJsonPassword : ""]);
      await password.#checkAccounts(1_000).catch(() => {});
    }
    password.#tick.start(everyMs);
    return password;
  }

  [Symbol.dispose](): void {
    this.#tick.stop();
  }

  methods(): RpcMethods {
    const { store, secrets } = this.#context;
    return serve({
      "password.read": () => {
        const isKnown = store.current.durable.membership !== null && !this.#isUnset &&
          !this.#context.config.raft.witness;
        return { passwords: isKnown ? secrets.passwords.replication.all : null };
      },
    });
  }

  /** Takes the password of the member that is about to add this node. */
  async join(member: string | null): Promise<void> {
    if (member !== null && this.#context.store.current.durable.membership === null) {
      await this.#learn(member);
    }
  }

  /** False if that node has none to give. */
  async #learn(id: string): Promise<boolean> {
    const { peers, config } = this.#context;
    if (!hasAutomaticPassword(config)) return false;
    const answer = await callPeer(peers, id, read);
    if ("failed" in answer || answer.ok.passwords === null) return false;
    await this.#store(answer.ok.passwords);
    return true;
  }

  async #run(): Promise<void> {
    const { node, self, log } = this.#context;
    const running = node();
    const leader = running?.leader()?.leader ?? self;
    const isRefused = running?.facts?.replication?.receiverErrorNumber === 1045;
    try {
      if (leader !== self && (leader !== this.#learnedFrom || isRefused)) {
        if (await this.#learn(leader)) this.#learnedFrom = leader;
      }
      if (this.#isUnset && running?.facts) await this.#checkAccounts();
      if (this.#isUnset && running?.isPrimary()) await this.#setFirst();
    } catch (error) {
      const message = `Cannot update the replication password: ${messageOf(error)}`;
      if (message !== this.#lastError) log.write("warning", message, {});
      this.#lastError = message;
    }
    const finding = failedCheck("replication_password_unset", "any host can read the binary log");
    running?.reportFindings("password", this.#isUnset && running.isPrimary() ? [finding] : []);
  }

  /**
   * A JSON file may have set an empty password. And the stored one may be missing for another reason
   * than an upgrade, in which case the accounts must not lose theirs.
   */
  async #checkAccounts(deadlineMs?: number): Promise<void> {
    const { query, secrets } = this.#context;
    const ring = secrets.passwords.replication;
    const rows = accountRows(await query(accountsQuery(this.#accounts()), deadlineMs));
    if (rows.length === 0 || !this.#isUnset) return;
    if (rows.every(({ hasPassword }) => !hasPassword)) ring.replace([""]);
    else if (ring.inUse === "") await this.#store([derivedPassword(secrets.rpcSecret)]);
  }

  /** Replicas stay connected. An agent of the previous release could not reconnect its own. */
  async #setFirst(): Promise<void> {
    const { peers, store, secrets, administration, log } = this.#context;
    const ids = store.current.durable.membership?.members.map(({ id }) => id) ?? [];
    if ((await callEach(peers, ids, read)).some((answer) => "failed" in answer)) return;
    const password = derivedPassword(secrets.rpcSecret);
    const accounts = this.#accounts().map((user) => quoteAccount(user, anyHost));
    await administration.replacePassword(accounts, password);
    await this.#store([password]);
    log.write("info", "The replication accounts now have a generated password", {});
  }

  #accounts(): readonly string[] {
    const { config, store } = this.#context;
    const { membership } = store.current.durable;
    return (membership === null ? [] : replicas(membership))
      .map((replica) => replicationAccount(config.replication.user, replica));
  }

  /** Writes the file before it uses the result, so a restart never goes back. */
  async #store(all: readonly string[]): Promise<void> {
    const { config, secrets, database, store } = this.#context;
    const ring = secrets.passwords.replication;
    const path = storedPasswordPath(config);
    const isSame = isDeepStrictEqual(ring.all, all);
    if (isSame && await mayExist(path)) return;
    await writeAtomically(path, formatPasswords(all), { mode: 0o600 });
    this.#isUnset = false;
    ring.replace(all);
    if (!isSame && store.current.durable.membership !== null) database.renewReplicationPassword();
  }
}
