/** Builds the donor's side of a clone, and checks the files that a recipient found damaged. */
import { type AgentContext, nodeOf } from "../../context.ts";
import { confirmedBound } from "../../../../raft/data/rebuild.ts";
import { position } from "../../../schemas/positions.ts";
import { CLONE_USER } from "../../../schemas/jobs.ts";
import {
  type CloneAccount,
  cloneAccount,
  copyCallMethods,
  createCopyCalls,
  type DonorServer,
} from "./copy_calls.ts";
import type { LoadedSecrets } from "../../../credentials/secrets.ts";
import { realDirectories } from "../../../../backup/files/real_directories.ts";
import { pollUntil } from "../../../../lib/clock.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { checkPages } from "../../../../backup/physical/pages.ts";
import { listSchemas } from "../../../../backup/table_import/objects.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import { has } from "../../../../mysql/capabilities.ts";
import { messageOf } from "../../../../lib/text.ts";

const listMs = 20_000;

/** The clone account, derived from the cluster secret or else from the replication password. */
export function copyAccount(secrets: LoadedSecrets): CloneAccount {
  return {
    user: CLONE_USER,
    // Follows a rotation of the secret.
    get password() {
      return cloneAccount(secrets.rpcSecret).password;
    },
  };
}

/** The donor's side of a clone. */
export function donorMethods(
  context: AgentContext,
  server: DonorServer,
): RpcMethods {
  const { self, secrets, peers, node, clock, log, protocol } = context;
  const methods = copyCallMethods({
    server,
    clock,
    account: copyAccount(secrets),
    self,
    // Outside a cluster the account is created here, if this server is writable.
    leader: () => {
      const status = node()?.status();
      return status?.cluster === null ? status.id : status?.leader ?? "";
    },
    confirm: (logged, since) =>
      pollUntil(
        clock,
        { everyMs: protocol.heartbeatMs / 4, limitMs: protocol.electionMs },
        () => confirmedBound(protocol, nodeOf(context).state, { logged: position(logged), since }),
      ),
    calls: createCopyCalls(peers),
    hasUncheckedRedo: () => typeof context.store.current.memory.uncheckedRedo === "number",
    isSchema: (name) => isSchema(context, name),
  });
  return {
    ...methods,
    ...serve({
      "copy.objects": ({ schemas }) =>
        refusing(() => listSchemas((sql) => server.ask(sql, listMs), schemas)),
      "copy.checked": ({ damaged }) => {
        // A large file takes longer than a call may.
        confirmPages(context, damaged).catch((error) =>
          log.write("error", `Cannot record a page check: ${messageOf(error)}`, {})
        );
        return {};
      },
    }),
  };
}

/** Before MySQL 8, every directory is listed as a schema, but only a real one has a db.opt or tables. */
async function isSchema({ node, location }: AgentContext, name: string): Promise<boolean> {
  const version = node()?.facts?.version;
  if (version === undefined || has(version, "the table INNODB_TABLESPACES")) return true;
  const files = await realDirectories.list(`${location.dataDirectory}/${name}`).catch(() => []);
  // The directory of a name with special characters is encoded.
  return files?.some((file) => file === "db.opt" || file.endsWith(".frm")) ?? true;
}

/** The recipient's own disk may have damaged the copy, so this member checks its file before it is marked. */
async function confirmPages(context: AgentContext, damaged: string | null): Promise<void> {
  const { location: { mysqld }, mysqlServer, log } = context;
  if (damaged !== null) {
    const directories = [(await mysqlServer.paths()).dataDirectory];
    const request = {
      mysqld,
      directories,
      running: true,
      only: damaged.replace(/ \(page \d+\)$/, ""),
    };
    const control = { signal: new AbortController().signal, report() {}, progress() {} };
    if (await checkPages(request, control).catch(() => false)) {
      return log.write(
        "warning",
        `A copy of ${damaged} was damaged, but this file is sound: check the receiving disk`,
        {},
      );
    }
  }
  await nodeOf(context).recordPages(damaged);
}
