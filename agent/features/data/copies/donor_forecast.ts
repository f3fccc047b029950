/** What a possible donor tells for the forecast of a rebuild. These calls change nothing. */
import { readCloneSetup } from "../../../../backup/rebuild/clone_setup.ts";
import { RecentInventory } from "../../../../backup/physical/recent_inventory.ts";
import { libraryProblem } from "../../../../mysql/server/server_directories.ts";
import { dictionaryScanMs } from "../../../../mysql/facts/engines.ts";
import { CLONE_USER } from "../../../schemas/jobs.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import type { AgentContext } from "../../context.ts";

const queryMs = 5_000;

export function donorForecastMethods(context: AgentContext): RpcMethods {
  const recent = new RecentInventory(context.clock, (sql) => context.query(sql, dictionaryScanMs));
  return serve({
    "copy.recentInventory": async () => ({ inventory: await refusing(() => recent.read()) }),
    "copy.cloneSetup": () => refusing(() => ownCloneSetup(context)),
  });
}

export function ownCloneSetup({ query }: AgentContext) {
  return readCloneSetup((sql) => query(sql, queryMs), libraryProblem, CLONE_USER);
}
