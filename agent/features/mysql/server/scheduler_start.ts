/** What the agent needs to start an event scheduler that its options have deferred. */
import { messageOf } from "../../../../lib/text.ts";
import type { SchedulerStart } from "../../../../mysql/database_types.ts";
import { serverArguments } from "../../../../mysql/server/choose_process.ts";
import { deferralOption, startsScheduler } from "../../../../mysql/server/scheduler_start.ts";
import { readWritten } from "../../../../mysql/server/server_location.ts";
import { argumentsOf } from "../../../../mysql/server/server_process.ts";
import type { Context } from "../../context.ts";
import { readServerLocation } from "./server.ts";

export function schedulerStart(
  { config, node, store, log }: Pick<Context, "config" | "node" | "store" | "log">,
): SchedulerStart {
  return {
    async isDeferred(version) {
      const pid = node()?.serverProcess?.pid;
      const running = pid === undefined ? null : serverArguments(argumentsOf(pid));
      const args = running ??
        [`--defaults-file=${(await readServerLocation(config)).defaultsFile}`];
      const written = readWritten(args, `${version.major}.${version.minor}`);
      return written.options.has(deferralOption) && startsScheduler(written, version);
    },
    recordedRun: store.current.memory.schedulerRun ?? null,
    recordRun(schedulerRun) {
      store.remember({ schedulerRun }).catch((error) => {
        log.write("error", `Cannot record the start of MySQL: ${messageOf(error)}`, {});
      });
    },
  };
}
