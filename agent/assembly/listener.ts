/** Serves RPC calls and HTTP endpoints on the agent's port. */
import type { Node } from "./node.ts";
import type { ShownNode } from "../features/monitoring/status/endpoints.ts";
import { messageOf } from "../../lib/text.ts";
import type { Logger } from "../features/process/log/logger.ts";
import { flushMs } from "../features/process/log/open.ts";
import type { Security } from "../transport/tls/security.ts";
import type { OpenApi } from "../features/web/api/service.ts";
import { HealthChecks } from "../features/routing/clients/health_checks.ts";
import { limitReporter } from "../transport/http/limits.ts";
import { type Listener, serveHttp } from "../transport/http/server.ts";
import { createHandler } from "../transport/rpc/handler.ts";
import type { Endpoints } from "../transport/rpc/open_endpoints.ts";
import { repositorySettings } from "../config/config_shape.ts";
import { withPolling, withWaitingBackup } from "../schemas/previous_release.ts";
import { InvariantError } from "../../raft/model/invariant.ts";
import type { Context } from "../features/context.ts";
import { isOnThisHost, isOwnClient } from "../host/socket_owner.ts";
import type { JoinService } from "../features/cluster/join/service.ts";

interface Listening extends Pick<Context, "config" | "clock" | "peers" | "version"> {
  readonly security: Security;
  readonly logger: Logger;
  readonly node: Node;
  readonly api: OpenApi;
  readonly join: JoinService;
  readonly pages: Endpoints;
  /** The node as load balancers see it. */
  readonly shown: ShownNode;
}

export async function listen(
  parts: Listening,
): Promise<Listener> {
  const { node, api, join, pages, config, security, clock, logger } = parts;
  const onFault = (error: unknown) => {
    // After a violated invariant it is safer to exit: that costs only a failover.
    if (error instanceof InvariantError) fatal(logger, error);
    logger.write("error", messageOf(error), {});
  };
  const onLimit = limitReporter((message) => logger.write("warning", message, {}), clock.now);
  const address = {
    host: config.rpc.bindHost,
    port: config.rpc.bindPort ?? config.server.endpoint.port,
  };
  const handler = createHandler({
    self: config.server.id,
    version: parts.version,
    bootId: crypto.randomUUID(),
    get secret() {
      return security.secret;
    },
    otherSecrets: security.otherSecrets,
    isOwner: async ({ ends }) =>
      config.rpc.hasDefaultSecret && ends !== undefined &&
      await isOwnClient(ends.client, ends.server),
    requiresTls: security.tls.required,
    offersTls: () => security.tls.files() !== null,
    allowsCleartext: (remote) => config.tls.isTurnedOff || isOnThisHost(remote),
    nowMs: clock.now,
    after: clock.after,
    clusterId: () => node.state.durable.membership?.cluster ?? null,
    methods: withWaitingBackup(withPolling(api.methods), {
      startedAt: new Date().toISOString(),
      scheduler: () => repositorySettings(config) === null ? undefined : node.leader()?.leader,
    }),
    routes: [...api.routes, join.route(api.audit)],
    ...api.hooks,
    pages: new Map([...pages, ...join.pages()]),
    checks: new HealthChecks({
      ...parts,
      node: parts.shown,
      traffic: node.traffic,
      reads: node.reads.coordinator,
    }),
    onPage: (request) => node.balancers.record(request),
    onFault,
    onLimit,
  });
  return await serveHttp({ ...address, handler, onFault, onLimit, tls: security.tls.files });
}

function fatal(logger: Logger, error: Error): void {
  logger.write("error", error.message, {});
  logger.flush(flushMs).finally(() => Deno.kill(Deno.pid, "SIGKILL"));
}
