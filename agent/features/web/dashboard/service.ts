/** Assembles the dashboard's login and the samples for its charts. */
import { Periodic } from "../../../../lib/periodic.ts";
import { isLoopback } from "../../../config/endpoint.ts";
import type { Tokens } from "../auth/tokens.ts";
import { DashboardSessions, type Grant, linkMs } from "./sessions.ts";
import type { Result } from "../../../schemas/methods.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import { sampleEveryMs, Samples } from "../../monitoring/status/samples.ts";
import type { Security } from "../../../transport/tls/security.ts";
import type { Context, RunningNode } from "../../context.ts";

export interface DashboardParts extends Pick<Context, "config" | "clock"> {
  readonly security: Pick<Security, "secret" | "otherSecrets">;
  readonly node: RunningNode;
}

export function openDashboard({ config, clock, security, node }: DashboardParts, tokens: Tokens) {
  const sessions = new DashboardSessions({
    secrets: () => [
      security.secret.reveal(),
      ...security.otherSecrets().map((secret) => secret.reveal()),
    ],
    tokens,
    randomCode,
    date: Date.now,
  });
  function createLink(grant: Grant): Result<"dashboard.link"> {
    const scheme = config.tls.mode === "off" ? "http" : "https";
    const url = `${scheme}://${config.server.id}/ui/#login=${sessions.createLink(grant)}`;
    const isLocal = scheme === "http" && !config.tls.isTurnedOff &&
      !isLoopback(config.server.endpoint.host);
    return { url, role: grant.role, minutes: linkMs / 60_000, ...isLocal && { isLocal } };
  }
  const samples = new Samples();
  const run = () => samples.add(Date.now(), node.status());
  const sampler = new Periodic({ clock, intervalMs: sampleEveryMs, run }).start();
  const methods = serve({
    "node.samples": () => ({ samples: [...samples.list()] }),
    "dashboard.link": ({ user, viewer }) =>
      createLink({ name: user, role: viewer ? "viewer" : "operator", token: false }),
  });
  return { sessions, createLink, methods, [Symbol.dispose]: () => sampler.stop() };
}

function randomCode(): string {
  return crypto.getRandomValues(new Uint8Array(24)).toHex();
}
