import assert from "node:assert/strict";
import { fakeRequest, responseOf } from "../../../tests/fakes/http_request.ts";
import { Secret } from "../../config/secret.ts";
import { jsonReply, type Route } from "../http/route.ts";
import { createHandler, type HandlerOptions } from "./handler.ts";

const page = (status: number) => () => ({
  status,
  contentType: "application/json",
  text: `{"status":${status}}\n`,
});
const options: HandlerOptions = {
  self: "10.0.0.1:8801",
  version: "0.10.0",
  bootId: "boot-1",
  secret: new Secret("a secret of this test"),
  nowMs: () => 0,
  after: () => () => {},
  clusterId: () => null,
  methods: {},
  onFault: (error) => {
    throw error;
  },
  pages: new Map([["/leader", page(200)], ["/primary", page(503)]]),
};

Deno.test("an open endpoint has its own status and forbids caching by clients", async () => {
  for (const [path, status] of [["/leader", 200], ["/primary", 503]] as const) {
    const response = await get(path);
    assert.equal(response.status, status, path);
    assert.equal(response.headers.get("cache-control"), "no-store");
    assert.deepEqual(await response.json(), { status });
  }
});

Deno.test("a route that takes tokens refuses plain HTTP from a client that may not use it", async () => {
  const handle = () => jsonReply(200, {});
  const handler = createHandler({
    ...options,
    routes: [{ prefix: "/api", handle }, { prefix: "/join", handle, encrypts: true }],
    allowsCleartext: (remote) => remote === "127.0.0.1",
  });
  const ask = async (path: string, remote: string, encrypted = false) =>
    await handler(fakeRequest({ path, remote, encrypted }));
  const refused = await ask("/api/v1", "10.0.0.9");
  assert.equal(refused.status, 403);
  assert.match(String(refused.body), /xenon tls enable/);
  assert.equal((await ask("/api/v1", "10.0.0.9", true)).status, 200);
  assert.equal((await ask("/api/v1", "127.0.0.1")).status, 200);
  assert.equal((await ask("/join", "10.0.0.9")).status, 200);
  assert.equal((await ask("/leader", "10.0.0.9")).status, 200);
});

Deno.test("HEAD gives the status, OPTIONS lists the methods, and other methods are refused", async () => {
  const head = await get("/primary", "HEAD");
  assert.equal(head.status, 503);
  for (const [path, allow] of [["/leader", "GET, HEAD, OPTIONS"], ["/rpc", "POST, OPTIONS"]]) {
    const asked = await get(path ?? "", "OPTIONS");
    assert.deepEqual([asked.status, asked.headers.get("allow")], [204, allow]);
    const refused = await get(path ?? "", "DELETE");
    assert.deepEqual([refused.status, refused.headers.get("allow")], [405, allow]);
  }
  assert.equal((await get("/primary", "OPTIONS")).status, 503);
  assert.equal((await get("/rpc", "GET")).status, 405);
  assert.equal((await get("/leader", "POST")).status, 405);
});

Deno.test("unknown paths are not found", async () => {
  assert.equal((await get("/other")).status, 404);
  assert.equal((await get("/leader/..%2f")).status, 404);
  assert.equal((await get("/leader?x=1")).status, 200);
});

Deno.test("an endpoint that fails is reported and answered with 500 without its details", async () => {
  const faults: unknown[] = [];
  const fault = new Error("secret detail");
  const handler = createHandler({
    ...options,
    pages: new Map([["/status", () => {
      throw fault;
    }]]),
    onFault: (error) => faults.push(error),
  });
  const response = responseOf(await handler(fakeRequest({ path: "/status" })));
  assert.equal(response.status, 500);
  assert.ok(!(await response.text()).includes("secret"));
  assert.deepEqual(faults, [fault]);
});

Deno.test("the longest prefix wins, and required TLS protects routes but not health checks", async () => {
  const route = (prefix: string): Route => ({ prefix, handle: () => jsonReply(200, prefix) });
  const routes = ["/", "/api", "/api/v1"].map(route);
  const handler = createHandler({ ...options, routes, requiresTls: () => true });
  const expected = { "/api/v1": "/api/v1", "/api/v1/x": "/api/v1", "/api/v10": "/api", "/x": "/" };
  for (const [path, prefix] of Object.entries(expected)) {
    const reply = await handler(fakeRequest({ path, encrypted: true }));
    assert.equal(await responseOf(reply).json(), prefix);
    assert.equal((await handler(fakeRequest({ path }))).status, 403);
  }
  assert.equal((await handler(fakeRequest({ path: "/leader" }))).status, 200);
});

Deno.test("status is served from a snapshot until it ages or the role changes", async () => {
  let now = 0;
  let renders = 0;
  let primary = 200;
  const status = () => {
    now += 10;
    return { ...page(200)(), text: String(++renders) };
  };
  const pages = new Map([["/status", status], ["/primary", () => page(primary)()]]);
  const handler = createHandler({ ...options, pages, nowMs: () => now });
  const read = async (path: string) => responseOf(await handler(fakeRequest({ path })));
  const rendered = async () => await (await read("/status")).text();
  assert.deepEqual([await rendered(), await rendered()], ["1", "1"]);
  assert.equal((await read("/primary")).status, 200);
  primary = 503;
  assert.equal((await read("/primary")).status, 503);
  assert.deepEqual([await rendered(), await rendered()], ["2", "2"]);
  now += 200;
  assert.equal(await rendered(), "3");
});

Deno.test("the rate limit for status spares health checks and other addresses", async () => {
  const pages = new Map([...options.pages, ["/status", page(200)]]);
  const handler = createHandler({ ...options, pages });
  const status = async (path: string, remote = "10.0.0.8") =>
    (await handler(fakeRequest({ path, remote }))).status;
  for (let n = 0; n < 500; n++) assert.equal(await status("/status"), 200);
  assert.equal(await status("/status"), 429);
  assert.equal(await status("/leader"), 200);
  assert.equal(await status("/status", "10.0.0.9"), 200);
});

async function get(path: string, method = "GET"): Promise<Response> {
  return responseOf(await createHandler(options)(fakeRequest({ path, method })));
}
