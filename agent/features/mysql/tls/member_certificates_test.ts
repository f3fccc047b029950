import assert from "node:assert/strict";
import type { ServerCertificate } from "../../../../mysql/client/server_certificate.ts";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { MemberCertificates, type MemberCertificatesOptions } from "./member_certificates.ts";

const certificate = "the chain";
const server = { host: "10.0.0.1", port: 3306 };

/** The answer of the server's own agent. */
async function answer(transport: object, own: ServerCertificate, params: object) {
  using certificates = new MemberCertificates({
    config: { raft: {}, mysql: { advertised: server }, replication: { transport } },
    store: { current: { memory: { requiresTls: true }, durable: {} } },
    clock: new FakeClock(),
    date: () => 0,
    node: () => null,
    read: () => Promise.resolve(own),
  } as unknown as MemberCertificatesOptions);
  const context = {} as Parameters<NonNullable<RpcMethods[string]>>[1];
  return await certificates.methods()["certificate.transport"]?.({ ...server, ...params }, context);
}

Deno.test("another site learns the certificate in any mode of this one", async () => {
  const own = { kind: "chain", chain: certificate } as const;
  const pinned = { mode: "REQUIRED", caFile: null, pinned: certificate };
  for (const mode of ["DISABLED", "VERIFY_CA", "VERIFY_IDENTITY"]) {
    const transport = { mode, caFile: "/ca.pem" };
    assert.deepEqual(await answer(transport, own, { otherSite: true }), pinned);
    assert.deepEqual(await answer(transport, own, {}), transport);
  }
});
