import assert from "node:assert/strict";
import {
  encryptionFor,
  greetingBytes,
  isGreeting,
  offersTls,
  type SslMode,
  sslModes,
} from "./transport.ts";

/** A greeting as 9.7 sends it, up to the capabilities. */
function greeting(capabilities: number): Uint8Array {
  const version = new TextEncoder().encode("9.7.4\0");
  const low = [capabilities & 0xff, capabilities >> 8];
  const body = [10, ...version, 1, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8, 0, ...low];
  return Uint8Array.from([body.length, 0, 0, 0, ...body]);
}

Deno.test("the greeting shows whether the server supports TLS", () => {
  assert.equal(offersTls(greeting(0xffff)), true);
  assert.equal(offersTls(greeting(0xf7ff)), false);
  assert.equal(offersTls(Uint8Array.from([1, 0, 0, 0])), false);
  const blocked = Uint8Array.from([3, 0, 0, 0, 0xff, 0x69, 0x04]);
  assert.deepEqual([isGreeting(blocked), offersTls(blocked)], [false, false]);
});

Deno.test("the first packet's length is known once its header has arrived", () => {
  const whole = greeting(0);
  assert.equal(greetingBytes(whole.subarray(0, 3)), Infinity);
  assert.equal(greetingBytes(whole.subarray(0, 4)), whole.length);
});

Deno.test("the modes behave like MySQL's --ssl-mode", () => {
  const all = (server: { offersTls: boolean; bySocket: boolean }) =>
    sslModes.map((mode: SslMode) => encryptionFor({ mode, ca: null }, server)).join(" ");
  assert.equal(all({ offersTls: true, bySocket: false }), "none tls tls tls tls");
  assert.equal(all({ offersTls: true, bySocket: true }), "none none tls tls tls");
  const none = "none none impossible impossible impossible";
  assert.equal(all({ offersTls: false, bySocket: false }), none);
});
