import assert from "node:assert/strict";
import { bodyStart, readResponseHead, writeHead } from "./head.ts";

const bytes = (text: string) => new TextEncoder().encode(text);
const response = (first: string, ...lines: readonly string[]) =>
  readResponseHead(writeHead(first, lines));

Deno.test("bodyStart() finds the empty line, and only a whole one", () => {
  assert.equal(bodyStart(bytes("GET / HTTP/1.1\r\nhost: x\r\n\r\nbody")), 27);
  for (const text of ["", "\r\n", "GET / HTTP/1.1\r\nhost: x\r\n\r", "a\r\r\n\r", "\n\n"]) {
    assert.equal(bodyStart(bytes(text)), -1, JSON.stringify(text));
  }
});

Deno.test("a connection is kept by HTTP/1.1 alone, and where nobody says that it closes", () => {
  const empty = "content-length: 0";
  assert.equal(response("HTTP/1.1 200 OK", empty)?.keeps, true);
  assert.equal(response("HTTP/1.1 200 OK", empty, "Connection: Close")?.keeps, false);
  assert.equal(response("HTTP/1.0 200 OK", empty)?.keeps, false);
  assert.equal(response("HTTP/1.1 200 OK")?.keeps, false, "it ends with the connection");
});

Deno.test("readResponseHead() refuses what is no answer, and lengths that two readers could read apart", () => {
  for (
    const [first = "", ...lines] of [
      ["HTTP/9.9 200 OK"],
      ["HTTP/1.1 OK"],
      ["\0\x16\x03\x01 hello"],
      ["HTTP/1.1 200 OK", "no colon"],
      ["HTTP/1.1 200 OK", " folded: line"],
      ["HTTP/1.1 200 OK", "content-length: 5", "content-length: 6"],
      ["HTTP/1.1 200 OK", "content-length: +5"],
      ["HTTP/1.1 200 OK", "content-length: 5", "transfer-encoding: chunked"],
    ]
  ) assert.equal(response(first, ...lines), null, JSON.stringify([first, lines]));
});

Deno.test("readResponseHead() reads a status with and without words", () => {
  for (const first of ["HTTP/1.1 503 Service Unavailable", "HTTP/1.1 503 ", "HTTP/1.1 503"]) {
    assert.equal(response(first)?.status, 503, first);
  }
  assert.equal(response("HTTP/1.1 204 No Content")?.bodyBytes, 0);
  assert.equal(response("HTTP/1.1 200 OK")?.bodyBytes, Infinity);
  assert.equal(response("SSH-2.0-OpenSSH_9.9"), null);
});
