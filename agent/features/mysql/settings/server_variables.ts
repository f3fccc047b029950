/** Validates, sets and stores one variable on the local server. */
import { totalmem } from "node:os";
import { replaceInPlace, unlessMissing } from "../../../../lib/files.ts";
import { run, succeeded } from "../../../../lib/process.ts";
import { lastingValue } from "../../../../mysql/buffer_pool/temporary_variables.ts";
import { has } from "../../../../mysql/capabilities.ts";
import { DatabaseError } from "../../../../mysql/client/client_error.ts";
import { versionOf } from "../../../../mysql/server/server.ts";
import { readHelpVariables } from "../../../../mysql/server/server_variables.ts";
import {
  assignment,
  isStaticTuning,
  optionLines,
  variableRefusal,
} from "../../../../mysql/sql/cluster_variables.ts";
import { quoteVariable } from "../../../../mysql/sql/sysvars.ts";
import { readVersion } from "../../../../mysql/version.ts";
import type { AppliedVariable } from "../../../schemas/settings.ts";
import { isSameValue } from "../../../diagnosis/checks/variables.ts";
import type { AgentContext } from "../../context.ts";
import { readGlobals } from "../restart/pending.ts";
import { changeOwnFile, ownLines } from "../server/own_file.ts";
import { readFiles, type ServerSession } from "../server/server_changes.ts";

const readOnlyVariable = 1238;
/** ER_VARIABLE_IS_READONLY, which only a session variable causes. */
const readOnlySession = 1621;
const helpMs = 20_000;

export class ServerVariable {
  constructor(
    readonly context: AgentContext,
    readonly session: ServerSession,
    readonly name: string,
  ) {}

  async read(): Promise<AppliedVariable["before"]> {
    const { name, session } = this;
    const { persisted, ownFile } = (await session.read()).startup;
    const stored = persisted !== null
      ? persisted.get(name)
      : (await ownLines(ownFile)).find((line) => line.name === optionLines(name)[0].name)?.value;
    const value = (await readGlobals(session)).get(name) ?? "";
    const running = lastingValue(this.context.store.current.memory.temporaryVariables, name, value);
    return { running, stored: stored === '""' ? "" : stored ?? null };
  }

  /** Throws unless the server accepts the value now and at its next start. Changes nothing. */
  async check(value: string): Promise<void> {
    const { name, session, context: { config: { mysql, raft } } } = this;
    const refusal = variableRefusal(name, value, await readGlobals(session));
    if (refusal !== null) throw new Error(refusal);
    if (
      [...mysql.leaderSysvars.settings, ...mysql.followerSysvars.settings].some((setting) =>
        setting.name === name
      )
    ) {
      throw new Error(`${name} is set by mysql.master-sysvars or mysql.slave-sysvars`);
    }
    if (/^(?!max_).*(buffer|cache).*_size$/.test(name) && Number(value) > 0.9 * totalmem()) {
      throw new Error(`${name} exceeds 90% of the memory of this host`);
    }
    const minimum = {
      binlog_expire_logs_seconds: raft.purgeBinlogRetentionMs / 1_000,
      expire_logs_days: raft.purgeBinlogRetentionMs / 86_400_000,
    }[name] ?? 0;
    if (Number(value) > 0 && Number(value) < minimum) {
      throw new Error(`the agents and replicas need ${name} to be at least ${minimum}`);
    }
    if ((await readGlobals(session)).size === 0) {
      throw new Error(
        "MySQL lists no variables, because performance_schema failed: run xenon doctor",
      );
    }
    const { persisted, ownFile, file } = (await session.read()).startup;
    if (persisted === null && ownFile === null) {
      throw new Error(`the server cannot persist variables: add an !includedir line to ${file}`);
    }
    const isDynamic = await this.isDynamic(value);
    if (!isDynamic && !isStaticTuning(name)) {
      throw new Error(`${name} can be changed only in each host's option file`);
    }
    const isValid = isDynamic && !await this.#assignsWhileValidating();
    if (!isValid || persisted === null) await this.#checkOption(value, isValid);
  }

  /**
   * Throws for an invalid value. MySQL validates all assignments of a SET before it makes the first,
   * and in strict mode it rejects a number that is out of range.
   */
  async isDynamic(value: string): Promise<boolean> {
    const { name, session: { query } } = this;
    await query("SET SESSION sql_mode = 'STRICT_ALL_TABLES'");
    if (await this.#assignsWhileValidating()) return true;
    try {
      await query(`SET GLOBAL ${assignment(name, value)}, SESSION max_allowed_packet = 1048576`);
    } catch (error) {
      if (!(error instanceof DatabaseError) || error.kind !== "sql") throw error;
      if (error.errno === readOnlyVariable) return false;
      if (error.errno !== readOnlySession) {
        // A message is cut at its first quote if the statement mentions passwords.
        const why = error.detail.endsWith("'…'") ? error.code : error.detail;
        throw new Error(`MySQL does not accept ${name}=${value}: ${why}`, { cause: error });
      }
    }
    return true;
  }

  /** The size would then look changed, and every later resize would be refused. */
  async #assignsWhileValidating(): Promise<boolean> {
    return this.name === "innodb_buffer_pool_size" &&
      !has(await readVersion(this.session.query), "validating a buffer pool size without effect");
  }

  async set(value: string): Promise<void> {
    await this.session.query(`SET GLOBAL ${assignment(this.name, value)}`);
  }

  /** Sets the value for the next start. Null leaves it to the operator's option files. */
  async store(value: string | null): Promise<void> {
    const { name, session } = this;
    const { persisted, ownFile } = (await session.read()).startup;
    if (persisted === null) return await writeOwnLine(ownFile, name, value);
    await session.query(
      value === null
        ? `RESET PERSIST IF EXISTS ${quoteVariable(name)}`
        : `SET PERSIST_ONLY ${assignment(name, value)}`,
    );
  }

  /** Neither SET PERSIST_ONLY nor an option file validates a value, but mysqld's option parser does. */
  async #checkOption(value: string, isValid: boolean): Promise<void> {
    const { name, context: { location } } = this;
    const lines = optionLines(name, value);
    const option = lines[0].name;
    const args = [
      "--no-defaults",
      ...lines.map((line) => `--${line.name}=${line.value}`),
      "--verbose",
      "--help",
    ];
    const help = await run([location.mysqld, ...args], { deadlineMs: helpMs });
    const parsed = readHelpVariables(help.stdoutTail).get(option);
    const isListed = new RegExp(`^${option.replaceAll("_", "-")} `, "m").test(help.stdoutTail);
    if (succeeded(help) && isListed && (isValid || isSameValue(parsed ?? "", value))) return;
    const instead = succeeded(help) && parsed !== undefined ? `, and would use ${parsed}` : "";
    throw new Error(`mysqld does not accept ${name}=${value} at startup${instead}`);
  }
}

/** Like `store`, for a server that is down. */
export async function storeOffline(
  { config, location, mysqlServer }: AgentContext,
  name: string,
  value: string | null,
): Promise<void> {
  const path = `${(await mysqlServer.paths()).dataDirectory}/mysqld-auto.cnf`;
  const text = await unlessMissing(Deno.readTextFile(path));
  if (!text?.includes(`"${name}"`)) {
    const { ownFile } = await readFiles(config, await versionOf(location.mysqld));
    return await writeOwnLine(ownFile, name, value);
  }
  const edited = JSON.parse(text, (key, entry) => {
    if (key === name) return value === null ? undefined : { ...entry, Value: value };
    return JSON.stringify(entry) === "{}" ? undefined : entry;
  });
  await replaceInPlace(path, JSON.stringify(edited));
}

async function writeOwnLine(path: string | null, variable: string, value: string | null) {
  const lines = optionLines(variable, value || '""');
  if (path !== null) await changeOwnFile(path, { [value === null ? "removed" : "added"]: lines });
}
