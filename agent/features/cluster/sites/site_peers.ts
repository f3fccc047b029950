/**
 * Calls the agents of another cluster. The sites share neither a secret nor a CA, so the calls go
 * through the HTTP API, with a token of the role "site".
 */
import * as v from "valibot";
import { parseJson } from "../../../../lib/json.ts";
import type { Peers } from "../../../transport/rpc/calls.ts";
import { type SiteAccess, siteAccessSchema } from "../../../schemas/sites.ts";
import { type ApiClient, createApiClient, relayCall } from "../../../api/client.ts";
import type { AgentContext } from "../../context.ts";

type TlsContext = {
  readonly config: { readonly tls: Pick<AgentContext["config"]["tls"], "mode"> };
};

const cleartextRefusal = "The site token would be sent without TLS, although this node uses it: " +
  'run "xenon cluster follow" with --ca-file, or with --allow-cleartext';

/** Throws if the token must not be sent. */
export function decodeSiteAccess({ config }: TlsContext, site: string | undefined): SiteAccess {
  const decoded = v.safeParse(siteAccessSchema, parseJson(site ?? ""));
  if (decoded.success) {
    const { ca, cleartext = true } = decoded.output;
    if (ca === null && !cleartext && config.tls.mode !== "off") throw new Error(cleartextRefusal);
    return decoded.output;
  }
  throw new Error('The token for the other cluster is missing: run "xenon cluster follow" again');
}

export function siteClient({ token, ca }: SiteAccess, agent: string): ApiClient {
  return createApiClient(ca === null ? { agent: `http://${agent}`, token } : { agent, token, ca });
}

/** `site` is a `SiteAccess` as JSON. Each agent is called directly. */
export function sitePeers(
  context: TlsContext & Pick<AgentContext, "version">,
  site: string | undefined,
): Peers & Disposable {
  const access = decodeSiteAccess(context, site);
  const clients = new Map<string, ApiClient>();
  return {
    call(id, request, deadline) {
      const client = clients.get(id) ?? siteClient(access, id);
      clients.set(id, client);
      return relayCall(client, id, {
        ...request,
        ...deadline,
        relayMs: 0,
        version: context.version,
      });
    },
    [Symbol.dispose]: () => clients.forEach((client) => client[Symbol.dispose]()),
  };
}
