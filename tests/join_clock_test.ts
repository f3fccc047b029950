/** What `xenon join` reports if this host's clock is wrong. */
import assert from "node:assert/strict";
import * as v from "valibot";
import { sha256 } from "../agent/credentials/hashes.ts";
import { newPrivateKey, requestSchema, sealGrant } from "../agent/operations/join/exchange.ts";
import { jsonReply } from "../agent/transport/http/route.ts";
import { serveHttp } from "../agent/transport/http/server.ts";
import { createAuthority, issueCertificate } from "../agent/transport/tls/authority.ts";
import { explain } from "../cmd/exit.ts";
import { redeem } from "../procedures/join/configure.ts";

async function errorOf(certificateDays: number, aheadHours: number): Promise<string> {
  const ca = await createAuthority(1);
  const tls = {
    ...await issueCertificate(ca, { names: ["127.0.0.1"], days: certificateDays }),
    ca: ca.cert,
  };
  const grant = { settings: {}, files: {}, ca, members: [], date: 0 };
  const listener = await serveHttp({
    host: "127.0.0.1",
    port: 0,
    tls: () => tls,
    onFault: assert.ifError,
    handler: async (request) =>
      request.encrypted
        ? jsonReply(200, sealGrant(grant, "secret", v.parse(requestSchema, await request.json())))
        : { status: 200, headers: {}, body: ca.cert },
  });
  const token = {
    issuer: `127.0.0.1:${listener.endpoint.port}`,
    node: "",
    secret: "secret",
    caHash: sha256(ca.cert),
  };
  return await redeem(token, newPrivateKey(), () => aheadHours * 3_600_000)
    .then(() => "", (error) => explain(error).stderr).finally(() => listener.close(0));
}

Deno.test("join names the clock if either side would reject a certificate's dates", async () => {
  assert.equal(await errorOf(1, 1), "");
  assert.match(await errorOf(1, 48), /1970-01-01.* this host's clock, which shows 1970-01-03/);
  assert.match(await errorOf(-0.5, 0), /next: compare this host's clock/i);
});
