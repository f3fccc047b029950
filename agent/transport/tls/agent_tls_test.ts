import assert from "node:assert/strict";
import type { Config } from "../../config/config_shape.ts";
import type { CallResult } from "../rpc/calls.ts";
import { AgentTls } from "./agent_tls.ts";
import { createAuthority, issueCertificate } from "./authority.ts";

const accepts = { ok: { verified: true } };
const down = { failed: { kind: "refused", message: "no agent runs there" } } as const;
const late = { failed: { kind: "timeout", message: "did not answer" } } as const;

/** Turns TLS on. Each other member gives a pair of answers: without TLS, and with it. */
async function enable(...members: readonly (readonly [CallResult, CallResult])[]): Promise<void> {
  using cleanup = new DisposableStack();
  const directory = Deno.makeTempDirSync({ prefix: "xenon-tls-" });
  cleanup.defer(() => Deno.removeSync(directory, { recursive: true }));
  const authority = await createAuthority(100);
  const { cert, key } = await issueCertificate(authority, { names: ["10.0.0.1"], days: 10 });
  const [caFile = "", certFile = "", keyFile = ""] = [authority.cert, cert, key].map((text, at) => {
    Deno.writeTextFileSync(`${directory}/${at}`, text, { mode: 0o600 });
    return `${directory}/${at}`;
  });
  const files = { caFile, certFile, keyFile };
  const server = { id: "10.0.0.1:8801", endpoint: { host: "10.0.0.1", port: 8801 } };
  const tls = await AgentTls.open({
    config: { tls: { ...files, mode: "off" }, server } as Pick<Config, "tls" | "server">,
    log: { write() {} },
    members: () => members.map((_, at) => String(at)),
    connect: (used) => ({
      call: (id) => Promise.resolve(members[Number(id)]?.[used === null ? 0 : 1] ?? down),
      close() {},
    }),
  });
  await tls.prepare({ ...files, mode: "require" });
}

Deno.test("a member that is down or frozen does not prevent a change", async () => {
  await assert.doesNotReject(enable([accepts, accepts], [down, down], [late, late]));
  await assert.doesNotReject(enable([down, down]));
});

Deno.test("a change is refused if its check timed out", async () => {
  await assert.rejects(enable([accepts, accepts], [accepts, late]), /Cannot check.*did not answer/);
  await assert.rejects(enable([late, late], [late, late]), /Cannot check/);
});
