/**
 * Changes the configuration of a running agent: a reload on SIGHUP or an operator's request, and
 * `config set`.
 */
import {
  type ConfigFinding,
  countProblems,
  describeFinding,
  findingsOf,
} from "../../../config/findings.ts";
import {
  type DetailedConfig,
  type FileFindings,
  type FoundConfig,
  readFoundConfig,
} from "../../../config/config.ts";
import {
  describeSettingChange,
  describeWaiting,
  effectOf,
  type SettingChange,
} from "../../../config/setting_changes.ts";
import type { RunningConfig } from "../../../config/running_config.ts";
import type { Config } from "../../../config/config_shape.ts";
import { type Logger, openLogFile } from "../log/logger.ts";
import { type LoadedSecrets, loadSecrets } from "../../../credentials/secrets.ts";
import type { Reloaded } from "../../../schemas/node.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { messageOf } from "../../../../lib/text.ts";
import type { Security } from "../../../transport/tls/security.ts";
import { checkFiles } from "./check_files.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import { serialQueue } from "../../../../lib/serial_queue.ts";
import { toReleased } from "../../../schemas/released_keys.ts";
import { flushMs } from "../log/open.ts";
import { readUserText } from "../../../../lib/text_file.ts";

export interface ReloadParts {
  readonly path: string;
  readonly config: RunningConfig;
  /** The secrets in use. */
  readonly secrets: LoadedSecrets;
  readonly logger: Logger;
  readonly security?: Pick<Security, "prepareReload">;
  /** Checks the files that the configuration refers to. */
  readonly check?: (found: FoundConfig) => Promise<FileFindings>;
}

export class Reload {
  readonly #parts: ReloadParts;
  readonly #queued = serialQueue();

  constructor(parts: ReloadParts) {
    this.#parts = parts;
  }

  methods(): RpcMethods {
    const { config } = this.#parts;
    return serve({
      "node.reload": () => this.run(),
      "node.settings": () => ({ settings: config.settings() }),
    });
  }

  /**
   * Reopens the log file and applies the settings that need no restart. An invalid configuration
   * changes nothing. Reloads run one at a time.
   */
  run(): Promise<Reloaded> {
    this.#parts.logger.reopen();
    return this.#queued(() => this.#run());
  }

  async #run(): Promise<Reloaded> {
    const { path, config, logger } = this.#parts;
    const { findings, valid } = await this.#read();
    for (const finding of findings) logger.write("warning", describeFinding(path, finding), {});
    if (valid === null) {
      const why = "The configuration has problems: the agent keeps the previous settings";
      logger.write("warning", why, {});
      return { path, findings: toReleased(findings), changes: [] };
    }
    valid.applySecurity?.();
    const changes = [...config.compare(valid.written), ...this.#newSecrets(valid)];
    // Log first, because the new log level may suppress these lines.
    this.#logChanges(changes);
    const { file } = config.log;
    config.take(valid.written);
    if (config.log.file !== file) {
      await logger.flush(flushMs);
      logger.reopen();
    }
    return { path, findings: toReleased(findings), changes };
  }

  async #read(): Promise<
    { readonly valid: ValidConfig | null; readonly findings: readonly ConfigFinding[] }
  > {
    const { path, config, security, check = checkFiles } = this.#parts;
    const wrong = (message: string): ConfigFinding => ({
      severity: "problem",
      line: 0,
      column: 0,
      key: "",
      message,
    });
    try {
      const found = config.withText(path, await readUserText(path));
      const read = readFoundConfig(found);
      const files = read.kind === "config" ? await check(found) : noFindings;
      const findings = [...findingsOf(read, files)];
      if (read.kind === "config" && read.config.log.file !== config.log.file) {
        findings.unshift(...logFileProblems(read.config).map(wrong));
      }
      if (read.kind === "wrong" || countProblems(findings) > 0) return { valid: null, findings };
      const load = () => loadSecrets(read.config);
      const applySecurity = await security?.prepareReload(read.config, load);
      return { valid: { written: read, loaded: await load(), applySecurity }, findings };
    } catch (error) {
      return { valid: null, findings: [wrong(`cannot be used: ${messageOf(error)}`)] };
    }
  }

  /** Secrets whose file name is unchanged but whose content differs from the one in use. */
  #newSecrets({ written: { config: written }, loaded }: ValidConfig): readonly SettingChange[] {
    const { config, secrets } = this.#parts;
    const changed = (section: "mysql" | "replication") => {
      const before = config[section].password;
      const after = written[section].password;
      const same = before.kind === "file" && after.kind === "file" && before.path === after.path;
      const name = section === "mysql" ? "admin" : section;
      return same && loaded.passwords[name].all[0] !== secrets.passwords[name].all[0];
    };
    const shared = config.rpc.secretFile === written.rpc.secretFile &&
      loaded.rpcSecret.reveal() !== secrets.rpcSecret.reveal();
    return [
      ...changed("mysql") ? [secretChange("mysql", "passwd-file")] : [],
      ...changed("replication") ? [secretChange("replication", "passwd-file")] : [],
      ...shared ? [secretChange("rpc", "secret-file")] : [],
    ];
  }

  #logChanges(changes: readonly SettingChange[]): void {
    const { path, logger } = this.#parts;
    const what = changes.length === 0 ? "nothing changed" : "these settings changed";
    logger.write("info", `Read ${path} again: ${what}`, {});
    for (const change of changes) logger.write("info", describeSettingChange(change), {});
    const waiting = describeWaiting(changes);
    if (waiting !== null) logger.write("warning", waiting, {});
  }
}

/** A valid configuration and its secrets. */
interface ValidConfig {
  readonly written: DetailedConfig;
  readonly loaded: LoadedSecrets;
  readonly applySecurity: (() => void) | undefined;
}

const noFindings: FileFindings = { problems: [], warnings: [] };

function secretChange(section: "mysql" | "replication" | "rpc", name: string): SettingChange {
  const key = `${section}.${name}`;
  return { key, from: null, to: null, effect: effectOf(key) };
}

/** An unusable new log file is an error: the agent would keep writing to the old one unnoticed. */
function logFileProblems({ log: { file } }: Config): readonly string[] {
  if (file === null) return [];
  try {
    openLogFile(file).close();
    return [];
  } catch (error) {
    return [messageOf(error)];
  }
}
