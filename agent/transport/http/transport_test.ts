import assert from "node:assert/strict";
import { readBody } from "./body.ts";
import { createHttpTransport } from "./transport.ts";

const calls = 30;

Deno.test("a call that times out just as it connects leaves no socket open", async () => {
  // The kernel completes each connection; the test never accepts it.
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const url = new URL(`http://127.0.0.1:${listener.addr.port}/status`);
  const transport = createHttpTransport();
  async function timeOutCalls(): Promise<number> {
    for (let call = 0; call < calls; call++) {
      const signal = AbortSignal.timeout(call % 3);
      const init = { method: "GET", headers: {}, body: new Uint8Array(), signal };
      const rejected = assert.rejects(transport.send(url, init), { name: /Error$|^Interrupted$/ });
      for (let turn = 0; turn < call % 5; turn++) await new Promise((next) => setImmediate(next));
      // A stalled process finds the timeout and the connection due at the same time.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4);
      await rejected;
    }
    // The runtime closes a descriptor at the end of the next turn of the event loop.
    for (let turn = 0; turn < 3; turn++) await new Promise((next) => setImmediate(next));
    return openSockets();
  }
  // The first use of node:net opens a socket that the runtime keeps for itself.
  const before = await timeOutCalls();
  assert.equal(await timeOutCalls(), before);
});

Deno.test("a call that is abandoned on a kept connection is not sent again", async () => {
  const paths: string[] = [];
  const caller = new AbortController();
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, (request) => {
    const { pathname } = new URL(request.url);
    paths.push(pathname);
    if (pathname === "/abandoned") caller.abort();
    return new Response("ok");
  });
  const transport = createHttpTransport();
  async function call(path: string, signal = new AbortController().signal): Promise<void> {
    const url = new URL(`http://127.0.0.1:${server.addr.port}${path}`);
    const init = { method: "POST", headers: {}, body: new Uint8Array(), signal };
    await readBody(await transport.send(url, init), { bytesMax: 100, signal });
    // The connection returns to the pool in the next turn of the event loop.
    await new Promise((next) => setImmediate(next));
  }
  try {
    await call("/first");
    await assert.rejects(call("/abandoned", caller.signal), { name: "AbortError" });
    // A repetition would connect at once, and so arrive before the last of these.
    const later = ["/a", "/b", "/c"];
    for (const path of later) await call(path);
    assert.deepEqual(paths, ["/first", "/abandoned", ...later]);
  } finally {
    transport.close();
  }
});

function openSockets(): number {
  return [...Deno.readDirSync("/proc/self/fd")].filter(({ name }) => {
    try {
      return Deno.readLinkSync(`/proc/self/fd/${name}`).startsWith("socket:");
    } catch {
      // The descriptor of this listing is closed by now.
      return false;
    }
  }).length;
}

Deno.test("TLS requests to a host that is down leave nothing on the heap", async () => {
  const script = `
    import { createHttpTransport } from "${import.meta.resolve("./transport.ts")}";
    const credentials = { ca: "", required: true };
    const { send } = createHttpTransport({ tls: () => credentials });
    const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const url = new URL("http://127.0.0.1:" + listener.addr.port);
    listener.close();
    async function heapAfter(count) {
      for (let sent = 0; sent < count; sent++) {
        const { signal } = new AbortController();
        await send(url, { method: "GET", headers: {}, body: new Uint8Array(), signal })
          .catch((error) => error.code === "ECONNREFUSED" || Promise.reject(error));
      }
      gc();
      return Deno.memoryUsage().heapUsed;
    }
    const before = await heapAfter(100);
    console.log(String((await heapAfter(200) - before) / 200));`;
  const args = ["eval", "--v8-flags=--expose-gc", script];
  const { stdout } = await new Deno.Command(Deno.execPath(), { args, stderr: "inherit" }).output();
  const bytesEach = parseFloat(new TextDecoder().decode(stdout));
  // A socket that is never freed takes 16 kB.
  assert.ok(bytesEach < 4_000, `each request leaves ${bytesEach} bytes`);
});
