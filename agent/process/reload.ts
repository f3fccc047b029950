/** Reads the configuration of a running agent again, on SIGHUP or when an operator asks for it. */
import {
  type DetailedConfig,
  type FileFindings,
  type FoundConfig,
  readConfigText,
} from "../config/config.ts";
import {
  describeChange,
  describeWaiting,
  effectOf,
  type SettingChange,
} from "../config/config_change.ts";
import {
  countProblems,
  describeFinding,
  type Finding,
  findingsOf,
} from "../config/config_findings.ts";
import type { Config } from "../config/config_shape.ts";
import { decodeFileText } from "../config/file_text.ts";
import type { RunningConfig } from "../config/running_config.ts";
import { type Logger, openLogFile } from "../log/logger.ts";
import { type LoadedSecrets, loadSecrets } from "../credentials/secrets.ts";
import type { Reloaded } from "../rpc/wire_node.ts";
import type { RpcMethods } from "../rpc/wire_rpc.ts";
import { messageOf } from "../../lib/message_of.ts";
import { checkFiles } from "./check_files.ts";
import { serve } from "../rpc/serve.ts";

export interface ReloadParts {
  readonly path: string;
  readonly config: RunningConfig;
  /** Those that the agent uses. */
  readonly secrets: LoadedSecrets;
  readonly logger: Logger;
  /** What is wrong with the files that a configuration names. */
  readonly check?: (found: FoundConfig) => Promise<FileFindings>;
}

/** One for each agent. */
export class Reload {
  readonly #parts: ReloadParts;
  #last: Promise<unknown> = Promise.resolve();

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
   * Opens the log file again, and takes over what needs no restart; a configuration with a problem changes
   * nothing. One after the other.
   */
  run(): Promise<Reloaded> {
    this.#parts.logger.reopen();
    const done = this.#last.then(() => this.#run());
    this.#last = done.catch(() => {});
    return done;
  }

  async #run(): Promise<Reloaded> {
    const { path, config, logger } = this.#parts;
    const { findings, good } = await this.#read();
    for (const finding of findings) logger.write("warning", describeFinding(path, finding), {});
    if (good === null) {
      const why = "The configuration has problems: the agent goes on with the former settings";
      logger.write("warning", why, {});
      return { path, findings, changes: [] };
    }
    const changes = [...config.compare(good.written), ...this.#newSecrets(good)];
    // Before the new level may silence it.
    this.#tell(changes);
    const { file } = config.log;
    config.take(good.written);
    if (config.log.file !== file) {
      await logger.flush(flushMs);
      logger.reopen();
    }
    return { path, findings, changes };
  }

  async #read(): Promise<{ readonly good: Good | null; readonly findings: readonly Finding[] }> {
    const { path, config, check = checkFiles } = this.#parts;
    const wrong = (sentence: string): Finding => ({
      severity: "problem",
      line: 0,
      column: 0,
      key: "",
      sentence,
    });
    try {
      const text = decodeFileText(await Deno.readFile(path));
      const read = readConfigText(text);
      const files = read.kind === "config" ? await check({ path, text }) : noFindings;
      const findings = [...findingsOf(read, files)];
      if (read.kind === "config" && read.config.log.file !== config.log.file) {
        findings.unshift(...whyNoLog(read.config).map(wrong));
      }
      if (read.kind === "wrong" || countProblems(findings) > 0) return { good: null, findings };
      return { good: { written: read, loaded: await loadSecrets(read.config) }, findings };
    } catch (error) {
      return { good: null, findings: [wrong(`cannot be used: ${messageOf(error)}`)] };
    }
  }

  /** Passwords whose files hold another one than the agent uses, while their names stayed. */
  #newSecrets({ written: { config: written }, loaded }: Good): readonly SettingChange[] {
    const { config, secrets } = this.#parts;
    const changed = (section: "mysql" | "replication") => {
      const [before, after] = [config[section].password, written[section].password];
      const same = before.kind === "file" && after.kind === "file" && before.path === after.path;
      const name = `${section}Password` as const;
      return same && loaded[name].reveal() !== secrets[name].reveal();
    };
    const shared = config.rpc.secretFile === written.rpc.secretFile &&
      loaded.rpcSecret?.reveal() !== secrets.rpcSecret?.reveal();
    return [
      ...changed("mysql") ? [secretChange("mysql", "passwd-file")] : [],
      ...changed("replication") ? [secretChange("replication", "passwd-file")] : [],
      ...shared ? [secretChange("rpc", "secret-file")] : [],
    ];
  }

  #tell(changes: readonly SettingChange[]): void {
    const { path, logger } = this.#parts;
    const what = changes.length === 0 ? "nothing changed" : "these settings changed";
    logger.write("info", `Read ${path} again: ${what}`, {});
    for (const change of changes) logger.write("info", describeChange(change), {});
    const waiting = describeWaiting(changes);
    if (waiting !== null) logger.write("warning", waiting, {});
  }
}

/** A configuration without problems, and what the files hold that it names. */
interface Good {
  readonly written: DetailedConfig;
  readonly loaded: LoadedSecrets;
}

/** What was said so far belongs to the former file, unless its reader is too slow. */
const flushMs = 500;
const noFindings: FileFindings = { problems: [], warnings: [] };

function secretChange(section: "mysql" | "replication" | "rpc", name: string): SettingChange {
  const key = `${section}.${name}`;
  return { key, from: null, to: null, effect: effectOf(key) };
}

/** The agent would go on in the former file, and the operator look into the new one. */
function whyNoLog({ log: { file } }: Config): readonly string[] {
  if (file === null) return [];
  try {
    openLogFile(file).close();
    return [];
  } catch (error) {
    return [messageOf(error)];
  }
}
