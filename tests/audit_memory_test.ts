import assert from "node:assert/strict";
import { run, succeeded } from "../lib/process.ts";
import { v8Flags } from "./lab/checkout.ts";

const sources = new URL("../agent/features/web/auth/", import.meta.url).href;
const readers = `
  import { AuditLog } from "${sources}audit_log.ts";
  import { openAuditFile } from "${sources}audit_file.ts";
  const file = openAuditFile(Deno.args[0], Infinity);
  const audit = new AuditLog({ files: { changes: file, denied: file } });
  const read = () => audit.read({ kind: "changes", limit: 5 });
  console.log(String((await Promise.all(Array.from({ length: 12 }, read))).flat().length));
`;

Deno.test("a full audit log can be read by many callers at once within the heap limit", async () => {
  const directory = await Deno.makeTempDir();
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => Deno.remove(directory, { recursive: true }));
  // One character outside Latin-1 doubles the memory of a string.
  const entry = { at: new Date().toISOString(), node: "a:1", caller: "token Łucja", remote: "" };
  const rest = { action: "raft.pause", details: "", result: "ok", error: null, count: 1 };
  const line = `${JSON.stringify({ version: 1, ...entry, ...rest })}\n`;
  for (const name of ["audit", "audit.1"]) {
    await Deno.writeTextFile(`${directory}/${name}`, line.repeat(4 * 2 ** 20 / line.length));
  }
  const command = [Deno.execPath(), "eval", v8Flags, readers, `${directory}/audit`];
  const result = await run(command, { deadlineMs: 300_000 });
  assert.ok(succeeded(result), result.stderrTail);
  assert.equal(result.stdoutTail.trim(), "60");
});
