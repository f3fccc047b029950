/**
 * An agent's part in `xenon mysql rotate`. The steps are those of secret_ring.ts, and before the
 * last one the primary changes the accounts. An agent tries every password in its file, so each
 * step is a stable state, with any primary and without MySQL's dual passwords.
 */
import { readOwnAccount } from "../../../../mysql/accounts/passwords.ts";
import { replicationAccount } from "../../../../mysql/accounts/replication_account.ts";
import { Connection, type Endpoint } from "../../../../mysql/client/client.ts";
import { DatabaseError } from "../../../../mysql/client/client_error.ts";
import { PasswordRing } from "../../../../mysql/client/password_ring.ts";
import { quoteAccount, quoteString } from "../../../../mysql/sql/quote.ts";
import { flag } from "../../../../mysql/sql/rows.ts";
import { pollUntil } from "../../../../lib/clock.ts";
import { unlessMissing, writeAtomically } from "../../../../lib/files.ts";
import { replicaOf } from "../../../../raft/model/quorum.ts";
import { formatPasswords } from "../../../credentials/secret_ring.ts";
import type { Params, Returned } from "../../../schemas/methods.ts";
import { type AgentContext, nodeOf } from "../../context.ts";
import type { Configure } from "../../process/reload/configure.ts";

type Request = Params<"password.step">;
type Answer = Returned<"password.step">;

/** Each interrupted rotation leaves one more. */
const passwordsMax = 12;
const catchUpSeconds = 5;
const queryMs = 15_000;
const pollMs = 100;

export class PasswordRotation {
  readonly #context: AgentContext;
  readonly #configure: Configure;
  /** Only the latest rotation may continue, so that two cannot drop each other's passwords. */
  #latest: string | null = null;

  constructor(context: AgentContext, configure: Configure) {
    this.#context = context;
    this.#configure = configure;
  }

  /** Calls must not overlap. */
  async step(request: Request): Promise<Answer> {
    const { step, password } = request;
    const { members, backup } = nodeOf(this.#context).status();
    if (members.some((id) => !request.members.includes(id))) throw new Error("a member was added");
    // A rebuild may be copying the accounts as they were before.
    if (backup.state !== "NONE") {
      throw new Error('a job is running: wait until "xenon jobs list" shows none');
    }
    if (step === "check") return await this.#check(request);
    if (step === "accept") this.#latest = password;
    if (this.#latest !== password) {
      throw new Error("another rotation has started, or the agent has restarted");
    }
    if (step === "apply") return await this.#apply(request);
    if (step === "finish") return await this.#finish(request);
    if (step === "use" && request.account === "admin") await this.#keepPrevious(request);
    const others = this.#ring(request).all.filter((known) => known !== password && known !== "");
    await this.#store(request, step === "use" ? [password, ...others] : [...others, password]);
    return {};
  }

  async #check(request: Request): Promise<Answer> {
    const { config } = this.#context;
    const { all } = this.#ring(request);
    const key = keyOf(request);
    if (all.length >= passwordsMax) {
      throw new Error(`${key} has too many also-accept lines: remove the unused ones`);
    }
    await this.#configure({ settings: {}, files: { [key]: request.password }, write: false });
    if (config.raft.witness) return {};
    const own = await this.#ownAccounts();
    if (request.account === "replication") {
      return { login: { accounts: config.replication.user, hasPassword: all[0] !== "" } };
    }
    const strict = own.find((account) => account.hasPassword && account.attemptsMax <= all.length);
    if (strict) throw new Error(`${strict.name} needs FAILED_LOGIN_ATTEMPTS above ${all.length}`);
    const accounts = own.map(({ name, plugin }) => `${name} (${plugin})`).join(" and ");
    return { login: { accounts, hasPassword: own.every((account) => account.hasPassword) } };
  }

  async #apply({ account, password }: Request): Promise<Answer> {
    const { config, administration } = this.#context;
    const node = nodeOf(this.#context);
    if (!node.isPrimary()) throw new Error("it is no longer the primary");
    const names = account === "admin"
      ? (await this.#ownAccounts()).map(({ name }) => name)
      : (node.state.durable.membership?.members ?? []).filter(({ kind }) => kind !== "witness")
        .map((member) =>
          quoteAccount(replicationAccount(config.replication.user, replicaOf(member)), "%")
        );
    return { executed: await administration.replacePassword(names, password) };
  }

  async #finish(request: Request): Promise<Answer> {
    const { config, query } = this.#context;
    const { account, password, executed } = request;
    if (config.raft.witness) return await this.#store(request, [password]).then(() => ({}));
    const wait = `WAIT_FOR_EXECUTED_GTID_SET(${quoteString(executed)}, ${catchUpSeconds})`;
    const [row = {}] = await query(`SELECT ${wait} AS late`, queryMs);
    if (account === "replication") {
      // A server applies the change before it can become a source.
      await this.#store(request, [password]);
      await this.#reconnect();
      return { behind: flag(row, "late") };
    }
    // A delayed server will pass through every password that is newer than its current one.
    const passwords = new PasswordRing(this.#ring(request).all);
    await this.#readAccount({ password, passwords });
    await this.#store(request, passwords.all.slice(0, passwords.all.indexOf(passwords.inUse) + 1));
    return { behind: passwords.inUse !== password };
  }

  /** Existing backups contain the account with its present password. */
  async #keepPrevious(request: Request): Promise<void> {
    const key = keyOf(request);
    const { all } = this.#ring(request);
    const files = { [key]: formatPasswords(all) };
    const { paths } = await this.#configure({ settings: {}, files, write: false });
    const path = `${paths[key]}.previous`;
    const earlier = await unlessMissing(Deno.readTextFile(path)) ?? "";
    await writeAtomically(path, `${earlier}until ${new Date().toISOString()}: ${all[0]}\n`);
  }

  /** Waits for the receiver, so that the replicas reconnect one at a time. */
  async #reconnect(): Promise<void> {
    const { database, clock } = this.#context;
    const receives = () => nodeOf(this.#context).status().mysql.receiverRunning;
    const limitMs = receives() ? catchUpSeconds * 1_000 : 0;
    const isRenewed = database.renewReplicationPassword();
    await pollUntil(clock, { everyMs: pollMs, limitMs }, () => isRenewed() && receives());
  }

  /** The agent's account, and `mysql.admin` too if it is another one with the same password. */
  async #ownAccounts() {
    const own = await this.#readAccount({});
    if (this.#context.endpoint.preferredUser === undefined) return [own];
    const admin = await this.#readAccount({ preferredUser: undefined }).catch((error) => {
      if (error instanceof DatabaseError && ["denied", "sql"].includes(error.kind)) return null;
      throw error;
    });
    return admin?.hasPassword && admin.name !== own.name ? [own, admin] : [own];
  }

  async #readAccount(login: Partial<Endpoint>) {
    const options = { ...this.#context.endpoint, connectMs: queryMs, programName: "xenon-job" };
    await using connection = await Connection.connect({ ...options, ...login });
    return await readOwnAccount((sql) => connection.query(sql, { deadlineMs: queryMs }));
  }

  #ring({ account }: Request): PasswordRing {
    return this.#context.secrets.passwords[account];
  }

  /** Writes the file before it uses the result, so a restart never goes back a step. */
  async #store(request: Request, all: readonly string[]): Promise<void> {
    const files = { [keyOf(request)]: formatPasswords(all) };
    const onWritten = () => this.#ring(request).replace(all);
    await this.#configure({ settings: {}, files, write: true, onWritten });
  }
}

function keyOf({ account }: Request): string {
  return account === "admin" ? "mysql.passwd-file" : "replication.passwd-file";
}
