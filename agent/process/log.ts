/** Opens the log of an agent, and what it remembers of the last run. */
import type { Config as FileConfig } from "../config/config_shape.ts";
import { linesOf, LogRing } from "../log/log_ring.ts";
import type { Node } from "../node/node.ts";
import { createLogger, type Logger, openLogFile, openStderr, readLogEnd } from "../log/logger.ts";

/** What the log file still holds of the last run belongs to the story too. */
export async function openRing(config: FileConfig): Promise<LogRing> {
  const ring = new LogRing();
  const { file } = config.log;
  if (file !== null) linesOf(await readLogEnd(file)).forEach((line) => ring.keep(line));
  return ring;
}

/** By the settings of the moment. */
export function openLog(
  config: FileConfig,
  { node, ring }: { readonly node: () => Node | null; readonly ring: LogRing },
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
      const status = node()?.status();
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
