import assert from "node:assert/strict";
import { settle } from "../../../../tests/fakes/clock.ts";
import { statusOf } from "../../../../tests/fakes/cluster.ts";
import { previousRelease } from "../../../schemas/previous_release.ts";
import { encodeKeys } from "../../../schemas/released_keys.ts";
import { type CallResult, errorResult } from "../../../transport/rpc/calls.ts";
import { siteTransport } from "./upstream_tls.ts";

const certificate = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
const transport = { mode: "REQUIRED", caFile: null, pinned: "" } as const;
const refused = errorResult("refused", "not allowed");

type Agent = "current" | "previous" | "refusing" | "down";

/** The pin for the server of the first agent. Those of this version answer last. */
async function pinWith(source: Agent, other: Agent, endpoint = "a:3306") {
  const agents: Record<string, Agent> = { "a:1": source, "b:1": other };
  async function call(id: string, { method }: { method: string }): Promise<CallResult> {
    const agent = agents[id];
    if (agent === "down") return { failed: { kind: "timeout", message: "no answer" } };
    if (method === "node.status") {
      const status = statusOf(id);
      const mysql = { ...status.mysql, endpoint: id.replace(":1", ":3306") };
      const agentVersion = agent === "previous" ? previousRelease : "99.0.0";
      return { ok: encodeKeys({ ...status, mysql, agentVersion }) };
    }
    if (agent !== "current") return refused;
    await settle();
    return { ok: { ...transport, pinned: certificate } };
  }
  const upstream = { transport, addresses: Object.keys(agents) };
  return (await siteTransport({ call }, upstream, endpoint)).pinned;
}

Deno.test("any agent of the other site can report the source's certificate", async () => {
  assert.equal(await pinWith("current", "down"), certificate);
  assert.equal(await pinWith("down", "current"), certificate);
});

Deno.test("a source whose own agent runs the previous release is not verified", async () => {
  assert.equal(await pinWith("previous", "previous"), "");
});

Deno.test("another member of the previous release does not turn the verification off", async () => {
  assert.equal(await pinWith("current", "previous"), certificate);
  await assert.rejects(pinWith("down", "previous"), /Cannot read the TLS certificate of a:3306/);
});

Deno.test("neither does a refusal by this version, or an address that cannot be parsed", async () => {
  await assert.rejects(pinWith("refusing", "refusing"), /not allowed/);
  await assert.rejects(pinWith("current", "current", "a"), /not the address/);
});

Deno.test("the user's own settings and an existing pin need no call", async () => {
  const peers = { call: () => assert.fail() };
  const own = { mode: "VERIFY_CA", caFile: "/ca.pem" } as const;
  for (const given of [own, { ...transport, pinned: certificate }]) {
    assert.equal(
      await siteTransport(peers, { transport: given, addresses: ["a:1"] }, "a:2"),
      given,
    );
  }
});
