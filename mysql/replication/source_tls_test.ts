import assert from "node:assert/strict";
import { followerWith } from "../../tests/fakes/mysql_server.ts";
import { SourceTls } from "./source_tls.ts";
import type { SslMode } from "../client/transport.ts";

const source = { host: "10.0.0.2", port: 3306 };

const noTls = "SSL connection error: SSL is required but the server doesn't support it";

function refusedWith(receiverErrorNumber: number, receiverError = "") {
  return followerWith({
    replication: { receiverErrorNumber, receiverError, receiver: "connecting" },
  });
}

Deno.test("the channel uses TLS if the local server does, and is corrected once by its error", () => {
  const tls = new SourceTls({ mode: "PREFERRED", caFile: null });
  assert.deepEqual(tls.options(source, false), { ssl: false });
  assert.deepEqual(tls.options(source, true), { ssl: true });
  assert.equal(tls.renews(refusedWith(0), source), false, "one that works is left alone");

  tls.recordApplied({ ...source, ssl: true });
  assert.equal(tls.renews(refusedWith(2026, noTls), source), true);
  assert.deepEqual(tls.options(source, true), { ssl: false });
  tls.recordApplied({ ...source, ssl: false });
  assert.equal(tls.renews(refusedWith(2026, noTls), source), false, "the error is from before");

  assert.equal(tls.renews(refusedWith(3159), source), true);
  assert.deepEqual(tls.options(source, false), { ssl: true });
  assert.deepEqual(tls.options({ ...source, port: 1 }, false), { ssl: false }, "another source");
});

Deno.test("TLS is turned off after two consecutive failed handshakes, and not after one", () => {
  const tls = new SourceTls({ mode: "PREFERRED", caFile: null });
  const renews = (error: number, attempt: number) =>
    tls.renews(refusedWith(error, `attempt ${attempt}`), source);
  assert.ok(!renews(2026, 1) && !renews(2026, 1) && !renews(2003, 2) && !renews(2026, 3));
  assert.deepEqual(tls.options(source, true), { ssl: true });
  assert.ok(renews(2026, 4) && renews(2026, 4));
  assert.deepEqual(tls.options(source, true), { ssl: false });
});

Deno.test("a channel configured by an earlier agent is corrected too", () => {
  const tls = new SourceTls({ mode: "PREFERRED", caFile: null });
  assert.equal(tls.renews(refusedWith(3159), source), true);
});

Deno.test("an explicit TLS mode is applied once after each agent start", () => {
  const options = (mode: SslMode) => {
    const tls = new SourceTls({ mode, caFile: "/ca.pem" });
    assert.equal(tls.renews(refusedWith(0), source), true);
    const said = tls.options(source, false);
    tls.recordApplied({ ...source, ...said });
    assert.equal(tls.renews(refusedWith(2026), source), false);
    return said;
  };
  assert.deepEqual(options("DISABLED"), { ssl: false });
  assert.deepEqual(options("REQUIRED"), { ssl: true, sslCa: "", sslVerifyName: false });
  assert.deepEqual(options("VERIFY_CA"), { ssl: true, sslCa: "/ca.pem", sslVerifyName: false });
  assert.equal(options("VERIFY_IDENTITY").sslVerifyName, true);
});
