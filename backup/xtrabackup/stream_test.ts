import assert from "node:assert/strict";
import { sendCopy, type SendLimits } from "./stream.ts";

const place = { user: "nobody", host: "here", port: 22 };
const identity = { key: null, knownHosts: null, compress: false };
const receiver = ["sh", "-c", "cat >/dev/null"];

async function send(source: string, sink = receiver) {
  const workDirectory = await Deno.makeTempDir({ prefix: "xenon-stream-" });
  const limits: SendLimits = {
    deadlineMs: 60_000,
    silenceMs: 60_000,
    signal: new AbortController().signal,
    onBytes: () => {},
  };
  try {
    const request = { source: ["sh", "-c", source], sink, place, identity, workDirectory };
    return await sendCopy(request, limits);
  } finally {
    await Deno.remove(workDirectory, { recursive: true });
  }
}

Deno.test("sendCopy() lets the sender clean up after its last byte", async () => {
  const tidying = "echo all; exec >&-; sleep 1; echo 'completed OK!' >&2";
  assert.equal((await send(tidying)).because, null);
});

Deno.test("sendCopy() stops the sender if the receiver fails, and reports the receiver's error", async () => {
  const result = await send("sleep 60", ["sh", "-c", "echo 'no space' >&2; exit 1"]);
  assert.match(result.because ?? "", /xbstream on here exited with code 1.*no space/);
  assert.ok(result.durationMs < 30_000);
});
