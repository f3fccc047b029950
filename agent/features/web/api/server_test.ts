import assert from "node:assert/strict";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { createFakeCluster, guideNodes, statusOf } from "../../../../tests/fakes/cluster.ts";
import { fakeRequest, responseOf } from "../../../../tests/fakes/http_request.ts";
import type { AuditEvent } from "../auth/audit_log.ts";
import { accessOf, methods } from "../../../schemas/methods.ts";
import { Feed } from "./feed.ts";
import { routes } from "../../../api/routes.ts";
import { createApi } from "./server.ts";

const [node = ""] = guideNodes;

/** The bearer token is the name of its role. */
function scene({ quorum = true, refusal = "" } = {}) {
  const clock = new FakeClock();
  const fake = createFakeCluster(
    Object.fromEntries(
      guideNodes.map((
        id,
      ) => [
        id,
        refusal
          ? { kind: "refusing", reason: refusal }
          : { kind: "up", status: statusOf(id, { pause: null }) },
      ]),
    ),
  );
  const cluster = {
    ...fake,
    members: () => Promise.resolve({ members: guideNodes, voters: guideNodes }),
  };
  const audited: AuditEvent[] = [];
  const common = { cluster, clock, date: clock.now };
  const api = createApi({
    version: "0.10.0",
    ...common,
    feed: new Feed({ ...common, tls: () => false, vip: "", onFault() {} }),
    authenticate({ headers }) {
      const role = headers.get("authorization");
      return Promise.resolve(
        role === "viewer" || role === "operator" ? { name: role, role } : { denied: "no token" },
      );
    },
    createLink: ({ name, role }) => ({ url: `link for ${name}`, role, minutes: 5 }),
    tokensAreCurrent: () => Promise.resolve(quorum),
    audit: {
      change: (event) => Promise.resolve(void audited.push(event)),
      deny: (event) => void audited.push(event),
    },
    openApi: () => Promise.resolve(new Uint8Array()),
  });
  async function send(role: string, line: string, body?: unknown) {
    const [method = "", path] = line.split(" ");
    const text = typeof body === "string" ? body : JSON.stringify(body) ?? "";
    const request = fakeRequest({
      method,
      path: `/api/v1${path}`,
      headers: { authorization: role },
      body: text,
    });
    const response = responseOf(await api.handle(request));
    return { status: response.status, ...await response.json() };
  }
  const changes = () => fake.calls.filter(({ method }) => accessOf(method).changes);
  return { send, audited, changes, calls: fake.calls };
}

Deno.test("every route needs a token, and every change needs the operator role", async () => {
  const { send, audited, calls } = scene();
  for (const { method, path, changes } of Object.values(routes)) {
    assert.equal((await send("", `${method} ${path}`)).status, 401, path);
    if (changes) assert.equal((await send("viewer", `${method} ${path}`)).status, 403, path);
  }
  assert.deepEqual(calls, []);
  assert.ok(audited.length > Object.keys(routes).length);
});

Deno.test("a viewer can relay no change, and an operator only those on this list", async () => {
  const allowed = async (role: string) => {
    const { send, changes } = scene();
    for (const method of [...Object.keys(methods), "constructor"]) {
      await send(role, "POST /rpc", { node, method, params: { kind: "rebuild" } });
    }
    return changes().map(({ method }) => method).sort();
  };
  assert.deepEqual(await allowed("viewer"), []);
  assert.deepEqual(await allowed("operator"), [
    "backup.start",
    "cluster.fetch",
    "cluster.setAccess",
    ...["errant.clear", "errant.commit", "jobs.cancel", "jobs.submit", "mysql.hold", "mysql.kill"],
    ...["mysql.release", "mysql.shutdown", "mysql.start", "node.dismissReaders", "node.reload"],
    ...["node.switch", "node.tryWebhooks", "raft.cancelSwitchover", "raft.disable", "raft.enable"],
    ...["raft.orderSwitchover", "raft.pause", "raft.tryToLeader"],
    "verify.lock",
    "warm.measure",
    "warm.start",
  ]);
});

const following = (method: string) => ({
  node,
  method: "run.follow",
  params: { method, run: "x", seen: 0 },
});

Deno.test("following a run needs the role of its method", async () => {
  const { send } = scene({ quorum: false });
  const status = async (role: string, method: string) =>
    (await send(role, "POST /rpc", following(method))).status;
  assert.equal(await status("operator", "mysql.shutdown"), 200);
  for (const method of ["cluster.add", "copy.offer", "logs.find"]) {
    assert.equal(await status("operator", method), 403, method);
  }
  for (const method of ["verify.split", "node.status", "run.follow", "constructor"]) {
    assert.equal(await status("viewer", method), 403, method);
  }
});

Deno.test("a slow change is audited at its start, and again only if it fails", async () => {
  const running = scene();
  const params = { force: true, run: true };
  await running.send("operator", "POST /rpc", { node, method: "mysql.shutdown", params });
  await running.send("operator", "POST /rpc", following("mysql.shutdown"));
  const failing = scene({ refusal: "no successor" });
  await failing.send("operator", "POST /rpc", following("mysql.shutdown"));
  await failing.send("operator", "POST /rpc", following("verify.split"));
  const entries = [...running.audited, ...failing.audited];
  assert.deepEqual(
    entries.map(({ caller, action, details, error }) => [caller, action, details, error]),
    [
      ["token operator", "mysql.shutdown", `on ${node} {"force":true}`, null],
      ["token operator", "mysql.shutdown", `on ${node} after its start`, "no successor"],
    ],
  );
});

Deno.test("a command of another version can relay only the methods for an upgrade", async () => {
  const { send, calls } = scene();
  // The previous release sends a deadline and no version.
  for (const caller of [{ version: "0.11.0" }, { deadlineMs: 1_000 }]) {
    const relay = (method: string) => send("operator", "POST /rpc", { node, method, ...caller });
    assert.match((await relay("node.reload")).because, /finish the upgrade/);
    assert.equal((await relay("node.status")).kind, "answered");
  }
  assert.deepEqual(calls.map(({ method }) => method), ["node.status", "node.status"]);
});

Deno.test("a token cannot make the agent call a host outside the cluster", async () => {
  const { send, calls } = scene();
  const outside = "db9.example:8801";
  const rebuild = { kind: "rebuild", wish: { from: outside } };
  const statuses = [
    await send("operator", "POST /rpc", { node: outside, method: "node.ping" }),
    await send("operator", "POST /rpc", { node, method: "jobs.submit", params: rebuild }),
    await send("operator", "POST /rebuild", { node, from: outside }),
    await send("operator", `GET /nodes/${outside}`),
  ].map(({ status }) => status);
  assert.deepEqual(statuses, [404, 403, 404, 404]);
  assert.ok(!JSON.stringify(calls).includes(outside));
});

Deno.test("invalid input is refused with the parameter's name, and changes nothing", async () => {
  const { send, changes } = scene();
  const cases: readonly (readonly [string, unknown, number, RegExp])[] = [
    ["POST /pause", { dryrun: true }, 400, /Unknown parameter "dryrun"; this route takes seconds/],
    ["POST /pause", { dryRun: "true" }, 400, /"dryRun"/],
    ["POST /pause?dryRun=true", {}, 400, /JSON body/],
    ["POST /pause", [], 400, /JSON object/],
    ["POST /pause", "dryRun=true", 400, /JSON/],
    ["POST /rebuild", {}, 400, /"node" is required/],
    ["GET /pause", undefined, 405, /takes POST/],
    ["GET /audit?limit=-1", undefined, 400, /"limit"/],
    ["GET /nodes/%E0", undefined, 400, /percent encoding/],
    ["GET /nothing", undefined, 404, /openapi/],
  ];
  for (const [line, body, expected, pattern] of cases) {
    const { status, because } = await send("operator", line, body);
    assert.equal(status, expected, line);
    assert.match(because, pattern);
  }
  assert.deepEqual(changes(), []);
});

Deno.test("without a quorum a token can read, and its changes are refused and audited", async () => {
  const { send, audited, changes } = scene({ quorum: false });
  assert.equal((await send("operator", "GET /cluster")).status, 200);
  assert.equal((await send("operator", "POST /pause", {})).status, 503);
  assert.equal((await send("operator", "POST /rpc", { node, method: "mysql.kill" })).status, 503);
  const locking = { node, method: "verify.lock", params: {} };
  assert.equal((await send("operator", "POST /rpc", locking)).status, 503);
  assert.deepEqual(changes(), []);
  assert.deepEqual(audited.map(({ action }) => action), [
    "POST /api/v1/pause",
    "mysql.kill",
    "verify.lock",
  ]);
});
