/** Opens the agent's log and its in-memory buffer. */
import { LogRing, parseLogLines } from "./log_ring.ts";
import type { Config as FileConfig } from "../../../config/config_shape.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import { createLogger, type Logger, openLogFile, openStderr, readLogEnd } from "./logger.ts";

/** Fills the buffer from the end of the log file, so that it includes the previous run. */
export async function openRing(config: FileConfig): Promise<LogRing> {
  const ring = new LogRing();
  const { file } = config.log;
  if (file !== null) parseLogLines(await readLogEnd(file)).forEach((line) => ring.keep(line));
  return ring;
}

/** The logger follows configuration reloads. */
export function openAgentLog(
  config: FileConfig,
  { standing, ring }: {
    /** Undefined while there is no node. */
    readonly standing: () => Pick<NodeStatus, "role" | "term" | "epoch"> | undefined;
    readonly ring: LogRing;
  },
): Logger {
  return createLogger({
    get level() {
      return config.log.level;
    },
    get format() {
      return config.log.format;
    },
    keep: (line) => ring.keep(line),
    identity: () => {
      const status = standing();
      return {
        role: status?.role ?? "STOPPED",
        id: config.server.id,
        view: status?.term ?? 0,
        epoch: status?.epoch ?? 0,
      };
    },
    open: () => config.log.file === null ? openStderr() : openLogFile(config.log.file),
  });
}

/** Time limit for writing the log before the process ends or the file changes. */
export const flushMs = 500;
