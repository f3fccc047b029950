/** A real server with its `MysqlDatabase`, for live tests. */

import { waitFor } from "../../../sandbox/wait.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { MysqlDatabase } from "../../../mysql/database.ts";
import type { ServerFacts } from "../../../mysql/facts/facts.ts";
import type { ReplicaName } from "../../../mysql/accounts/replication_account.ts";
import { parseSysvars } from "../../../mysql/sql/sysvars.ts";
import type { LabServer } from "./lab.ts";
import { members } from "../../fakes/member_transports.ts";

const replication = { user: "repl", password: "geheim'1" };
/** A busy machine is slow. */
const statementMs = 10_000;
const silent = () => {};

export class DatabaseNode implements AsyncDisposable {
  readonly lab: LabServer;
  /** Its membership in the cluster. */
  replica: ReplicaName;
  database: MysqlDatabase;
  /** The duration of each statement since this list was last cleared. */
  readonly costs: string[] = [];
  /** Called after each statement of the database. */
  onStatement: (what: string) => void = silent;
  leadsReadOnly = false;

  constructor(lab: LabServer) {
    this.lab = lab;
    this.replica = { id: `127.0.0.1:${lab.sandbox.port}`, since: 0 };
    this.database = this.#createDatabase(replication.password);
  }

  /** Simulates a new agent with this replication password. */
  async restartAgent(password: string): Promise<void> {
    await this.database[Symbol.asyncDispose]();
    this.database = this.#createDatabase(password);
  }

  #createDatabase(password: string): MysqlDatabase {
    return new MysqlDatabase({
      endpoint: { user: "root", password: "", socketPath: this.lab.sandbox.socket },
      replication: { ...replication, password, members },
      leaderSysvars: parseSysvars("sync_binlog=1"),
      followerSysvars: parseSysvars("sync_binlog=1000; no_such_variable=1"),
      connectMs: statementMs,
      statementMs,
      fenceMs: statementMs,
      leadsReadOnly: () => this.leadsReadOnly,
      now: () => performance.now(),
      timing: (what, ms) => {
        this.costs.push(`${what} ${ms.toFixed(1)}`);
        this.onStatement(what);
      },
    });
  }

  async facts(): Promise<ServerFacts> {
    const look = await this.database.poll(statementMs);
    if (look.kind === "failed") throw new Error(look.message);
    return look.facts;
  }

  get address() {
    return { host: "127.0.0.1", port: this.lab.sandbox.port };
  }

  /** A client of the application. */
  client(programName = "application"): Promise<Connection> {
    return Connection.connect({
      user: "root",
      password: "",
      ...this.address,
      connectMs: statementMs,
      programName,
      asApplication: true,
    });
  }

  /** Polls and reconciles as the agent does, until nothing is left to do. */
  async followUntilSettled(source: DatabaseNode, acknowledge = true): Promise<void> {
    const request = {
      source: source.address,
      acknowledge,
      replica: this.replica,
    };
    const settled = async () => (await this.database.follow(request, await this.facts())).settled;
    await waitFor(settled, "replication was not reconciled");
  }

  async until(what: string, holds: (facts: ServerFacts) => boolean): Promise<ServerFacts> {
    return await waitFor(async () => {
      const facts = await this.facts();
      return holds(facts) && facts;
    }, what);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.database[Symbol.asyncDispose]();
    await this.lab[Symbol.asyncDispose]();
  }
}
