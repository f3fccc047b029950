import assert from "node:assert/strict";
import { fakeRequest } from "../../../../tests/fakes/http_request.ts";
import type { Principal } from "../auth/authenticate.ts";
import { createDashboard } from "./route.ts";

const principals: Readonly<Record<string, Principal>> = {
  "Bearer token": { name: "alice", role: "operator" },
  "Bearer session": { name: "alice", role: "operator", session: true },
};

function setUp() {
  const audited: string[] = [];
  const { handle } = createDashboard({
    sessions: {
      open: ({ name }) => `session of ${name}`,
      redeem: () => null,
      end: () => Promise.resolve(),
    },
    authenticate: ({ headers }) =>
      Promise.resolve(principals[headers.get("authorization") ?? ""] ?? { denied: "unknown" }),
    audit: {
      change: ({ caller }) => Promise.resolve(void audited.push(caller)),
      deny: () => void audited.push("denied"),
    },
  });
  const get = async (path: string) => await handle(fakeRequest({ path }));
  const logIn = async (body: unknown, type = "application/json") => {
    const headers = { "content-type": type };
    const request = { method: "POST", path: "/ui/session", headers, body: JSON.stringify(body) };
    return await handle(fakeRequest(request));
  };
  return { get, logIn, audited };
}

Deno.test("the page allows no inline code and no framing, and only its own files are served", async () => {
  const { get } = setUp();
  const policy = (await get("/ui/")).headers["content-security-policy"] ?? "";
  assert.match(policy, /default-src 'none'.*frame-ancestors 'none'/);
  assert.doesNotMatch(policy, /unsafe/);
  assert.equal((await get("/")).headers.location, "/ui/");
  for (const path of ["/ui/constructor", "/ui/../main.ts", "/app.js"]) {
    await assert.rejects(get(path), { status: 404 });
  }
});

Deno.test("a token opens a session; a session, an unknown code and a cross-site form do not", async () => {
  const { logIn, audited } = setUp();
  assert.match(String((await logIn({ token: "token" })).body), /session of alice/);
  await assert.rejects(logIn({ token: "session" }), { status: 401 });
  await assert.rejects(logIn({ code: "unknown" }), { status: 401 });
  await assert.rejects(logIn({ token: "token" }, "text/plain"), { status: 415 });
  await assert.rejects(logIn({}), { status: 400 });
  assert.deepEqual(audited, ["dashboard alice", "denied", "denied"]);
});
