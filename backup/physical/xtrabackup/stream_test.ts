import assert from "node:assert/strict";
import { sendCopy, type SendEnds, type SendLimits, whyNotSent } from "./stream.ts";
import type { ProcessEnd, ProcessResult } from "../../../lib/process.ts";
import type { SshIdentity } from "./ssh.ts";

const destination = { user: "mysql", host: "joiner", port: 22 };
const identity: SshIdentity = { key: null, knownHosts: null, compress: false };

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
    const request = { source: ["sh", "-c", source], sink, destination, identity, workDirectory };
    return await sendCopy(request, limits);
  } finally {
    await Deno.remove(workDirectory, { recursive: true });
  }
}

Deno.test("sendCopy() lets the sender clean up after its last byte", async () => {
  const tidying = "echo all; exec >&-; sleep 1; echo 'completed OK!' >&2";
  assert.equal((await send(tidying)).reason, null);
});

Deno.test("sendCopy() stops the sender if the receiver fails, and reports the receiver's error", async () => {
  const result = await send("sleep 60", ["sh", "-c", "echo 'no space' >&2; exit 1"]);
  assert.match(result.reason ?? "", /xbstream on joiner exited with code 1.*no space/);
  assert.ok(result.durationMs < 30_000);
});

Deno.test("sendCopy() reports a failed sender that exits after the receiver of its truncated stream", async () => {
  const sink = ["sh", "-c", "cat; echo 'xb_stream_read_chunk(): my_read() failed.' >&2; exit 1"];
  const killed = await send("exec >&-; sleep 0.3; kill -KILL $$", sink);
  assert.match(killed.reason ?? "", /^xtrabackup was terminated by SIGKILL/);
  const failed = await send("exec >&-; sleep 0.3; echo 'cannot read a.ibd' >&2; exit 1", sink);
  assert.match(failed.reason ?? "", /^xtrabackup exited with code 1.*cannot read a\.ibd/);
});

const good: ProcessEnd = { how: "exit", code: 0 };
const failed: ProcessEnd = { how: "exit", code: 1 };
const brokenPipe: ProcessEnd = { how: "signal", signal: "SIGPIPE" };

function ended(how: ProcessEnd, stderrTail = ""): ProcessResult {
  return {
    command: ["x"],
    ended: how,
    durationMs: 5,
    stdoutTail: "",
    stdoutCut: false,
    stderrTail,
  };
}

function why(ends: Partial<SendEnds>): string | null {
  const whole: SendEnds = {
    source: ended(good, "completed OK!\n"),
    sink: ended(good),
    first: "source",
    stopped: null,
    ...ends,
  };
  return whyNotSent(whole, destination, identity);
}

Deno.test("whyNotSent() accepts two successful exits with the marker", () => {
  assert.equal(why({}), null);
});

Deno.test("whyNotSent() requires the marker regardless of the exit code", () => {
  assert.match(why({ source: ended(good, "copied much\n") }) ?? "", /did not finish/);
});

Deno.test("whyNotSent() reports a killed xtrabackup, not the truncated stream", () => {
  const source = ended({ how: "signal", signal: "SIGKILL" }, "copying\n");
  const reason = why({ source, sink: ended(failed, "xb_stream_read_chunk(): wrong chunk\n") });
  assert.match(reason ?? "", /^xtrabackup was terminated by SIGKILL .*copying/);
});

Deno.test("whyNotSent() reports an ssh error even if the pipe broke first", () => {
  const sink = ended({ how: "exit", code: 255 }, "Timeout, server joiner not responding.\n");
  assert.match(why({ source: ended(brokenPipe), sink }) ?? "", /the connection to joiner .* broke/);
});

Deno.test("whyNotSent() reports a receiver that exited first, with its last error line", () => {
  const sink = ended(failed, "xbstream: something odd\n");
  const reason = why({ source: ended(brokenPipe), sink, first: "sink" });
  assert.match(reason ?? "", /^xbstream on joiner exited with code 1 .*something odd/);
});

Deno.test("whyNotSent() blames a killed ssh, and a fatal error of the tool, in any exit order", () => {
  const sink = ended({ how: "signal", signal: "SIGKILL" });
  assert.match(why({ source: ended(brokenPipe), sink }) ?? "", /^ssh on the donor was terminated/);
  const source = ended(failed, "[FATAL] InnoDB: the reason\n");
  assert.match(why({ source, sink: ended(failed), first: "sink" }) ?? "", /the reason/);
});

Deno.test("whyNotSent() lets the sender exit after the receiver", () => {
  assert.equal(why({ first: "sink" }), null);
});

Deno.test("whyNotSent() reports a missing tool, and a cancel before anything else", () => {
  const source = ended({ how: "exit", code: 127 }, "sh: 1: exec: /x/xtrabackup: not found\n");
  assert.match(why({ source }) ?? "", /xtrabackup-bindir on the donor/);
  assert.equal(why({ source, stopped: "it was canceled" }), "it was canceled");
});
