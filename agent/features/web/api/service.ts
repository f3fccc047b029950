/** Assembles the HTTP API of an agent, with its access tokens, audit log and dashboard. */
import { readRedactedLog } from "../../../../mysql/server/server_log.ts";
import { messageOf } from "../../../../lib/text.ts";
import { quorum, voters } from "../../../../raft/model/quorum.ts";
import type { Membership } from "../../../../raft/model/types.ts";
import { Feed } from "./feed.ts";
import { createMembers } from "./members.ts";
import { createApi } from "./server.ts";
import { auditHooks } from "../auth/audited_calls.ts";
import { AuditLog } from "../auth/audit_log.ts";
import { createAuthenticate } from "../auth/authenticate.ts";
import { type TokenMembership, Tokens } from "../auth/tokens.ts";
import { createDashboard } from "../dashboard/route.ts";
import { read, writeDurably } from "../../../host/files.ts";
import type { Route } from "../../../transport/http/route.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { type DashboardParts, openDashboard } from "../dashboard/service.ts";
import { openAuditFile } from "../auth/audit_file.ts";
import { readComparedVariables } from "../../mysql/server/variables.ts";
import type { Context } from "../../context.ts";
import type { VirtualIp } from "../../routing/vip/vip.ts";
import type { CallerHooks } from "../../../transport/rpc/caller_hooks.ts";

export interface ApiParts
  extends
    DashboardParts,
    Pick<Context, "self" | "version" | "date" | "log" | "peers" | "mysqlServer"> {
  readonly vip: VirtualIp;
  /** The agent's other RPC methods. */
  readonly methods: RpcMethods;
}

export interface OpenApi extends AsyncDisposable {
  readonly routes: readonly Route[];
  /** All RPC methods of the agent, including those for tokens and the audit log. */
  readonly methods: RpcMethods;
  readonly hooks: CallerHooks;
  readonly audit: AuditLog;
}

const changesBytesMax = 4 * 1024 * 1024;
const deniedBytesMax = 1024 * 1024;

export async function openApi(parts: ApiParts): Promise<OpenApi> {
  const { config, clock, self, date, log, peers, vip } = parts;
  const tls = () => config.tls.mode !== "off";
  const membership = () => membershipOf(self, parts.node.state.durable.membership);
  const { tokens, audit } = await openStores(parts, membership);
  const dashboard = openDashboard(parts, tokens);
  const { sessions, createLink } = dashboard;
  const methods = {
    ...parts.methods,
    ...dashboard.methods,
    ...tokens.methods(),
    ...serve({
      "audit.read": async (query) => ({ entries: await audit.read(query) }),
      // Its only effect is the audit entry of the call.
      "undo.record": () => ({}),
      "node.variables": () => readComparedVariables(config),
      "mysql.errorLog": () => readRedactedLog(parts.mysqlServer.errorLog),
      "node.vip": () => ({ held: vip.holds() }),
    }),
  };
  const onFault = (error: unknown) => log.write("error", `API: ${messageOf(error)}`, {});
  const members = () => membership() ?? { members: [], voters: [] };
  const cluster = createMembers({ self, clock, peers, methods: () => methods, members, onFault });
  const feed = new Feed({ cluster, clock, date, tls, vip: vip.address, onFault });
  const authenticate = createAuthenticate({
    tokens,
    date,
    verifySession: (bearer) => sessions.verify(bearer),
  });
  let document: Promise<Uint8Array> | null = null;
  const openApi = () =>
    document ??= import("./openapi.ts").then(({ openApiDocument }) =>
      new TextEncoder().encode(JSON.stringify(openApiDocument(parts.version)))
    );
  const tokensAreCurrent = () => tokens.refresh();
  tokens.start();
  return {
    routes: [
      createApi({
        ...parts,
        cluster,
        feed,
        authenticate,
        tokensAreCurrent,
        audit,
        openApi,
        createLink,
      }),
      createDashboard({ sessions, authenticate, audit }),
    ],
    audit,
    hooks: auditHooks(audit),
    methods,
    async [Symbol.asyncDispose]() {
      dashboard[Symbol.dispose]();
      feed[Symbol.dispose]();
      tokens[Symbol.dispose]();
      await audit.close();
    },
  };
}

async function openStores(
  parts: ApiParts,
  membership: () => TokenMembership | null,
) {
  const directory = parts.config.raft.stateDirectory;
  const path = `${directory}/tokens.json`;
  const file = {
    path,
    read: () => read("the access tokens", path),
    write: (text: string) => writeDurably("the access tokens", path, text),
  };
  const files = {
    changes: openAuditFile(`${directory}/audit.jsonl`, changesBytesMax),
    denied: openAuditFile(`${directory}/audit-denied.jsonl`, deniedBytesMax),
  };
  return {
    tokens: await Tokens.open({ ...parts, membership, file }),
    audit: new AuditLog({ ...parts, files }),
  };
}

/** Null for a node that was removed, because it no longer learns of revocations. */
function membershipOf(self: string, membership: Membership | null): TokenMembership | null {
  const members: readonly string[] = membership?.members.map(({ id }) => id) ?? [];
  if (membership === null || !members.includes(self)) return null;
  const { cluster } = membership;
  return {
    cluster,
    members,
    voters: voters(membership).map(({ id }) => id),
    quorum: quorum(membership).q,
  };
}
