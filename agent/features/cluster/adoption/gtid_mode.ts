/** The agent's part of `xenon cluster add --enable-gtid`. */
import { resolve } from "node:path";
import {
  type Violation,
  violationsInLog,
  violationsInRows,
  violationsQuery,
} from "../../../../mysql/facts/gtid_violations.ts";
import { gtidStep } from "../../../../mysql/plans/plan_gtid_mode.ts";
import { integer, text } from "../../../../mysql/sql/rows.ts";
import type { Config } from "../../../config/config_shape.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { ServerSession } from "../../mysql/server/server_changes.ts";
import { serve } from "../../../transport/rpc/serve.ts";

/** Only the end of a larger error log is searched. */
const logBytesMax = 16 * 1024 * 1024;
const logQuery = "SELECT @@GLOBAL.log_error AS path, @@GLOBAL.datadir AS directory, " +
  "@@GLOBAL.log_error_verbosity AS verbosity";
const anonymousQuery = "SHOW GLOBAL STATUS LIKE 'Ongoing_anonymous_transaction_count'";

export function gtidModeMethods(config: Config): RpcMethods {
  return serve({
    "gtid.violations": async () => ({
      violations: await ServerSession.use(config, readViolations),
    }),
    "gtid.anonymous": async () => {
      const [row = {}] = await ServerSession.use(config, ({ query }) => query(anonymousQuery));
      return { count: integer(row, "Value") };
    },
    "gtid.step": ({ step, dryRun }) => {
      return ServerSession.use(
        config,
        (session) => session.apply((facts) => gtidStep(facts, step), { dryRun }),
      );
    },
  });
}

async function readViolations(session: ServerSession): Promise<readonly Violation[] | null> {
  const query = violationsQuery((await session.read()).startup.version);
  // There are no rows if performance_schema is off.
  const rows = query === null ? [] : await session.query(query);
  if (rows.length > 0) return violationsInRows(rows);
  const [row = {}] = await session.query(logQuery);
  if (integer(row, "verbosity") < 2) return null;
  try {
    const file = await Deno.open(resolve(text(row, "directory"), text(row, "path")));
    await file.seek(Math.max(0, (await file.stat()).size - logBytesMax), Deno.SeekMode.Start);
    // Reading the stream to its end closes the file.
    return violationsInLog(await new Response(file.readable).text());
  } catch {
    // The server logs to standard error, or the agent may not read the file.
    return null;
  }
}
