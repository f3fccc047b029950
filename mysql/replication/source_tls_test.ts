import assert from "node:assert/strict";
import { certificate } from "../../tests/fakes/mysqld/certificate.ts";
import { CaFile, channelTls } from "./source_tls.ts";

const pinned = { mode: "REQUIRED", caFile: null, pinned: certificate } as const;

Deno.test("only DISABLED turns TLS off, and only the VERIFY modes use the user's CA", () => {
  const of = (mode: Parameters<typeof channelTls>[0]["mode"]) =>
    Object.values(channelTls({ mode, caFile: "/ca" }));
  assert.deepEqual(of("DISABLED"), [false, "", false]);
  assert.deepEqual(of("PREFERRED"), [true, "", false]);
  assert.deepEqual(of("REQUIRED"), [true, "", false]);
  assert.deepEqual(of("VERIFY_CA"), [true, "/ca", false]);
  assert.deepEqual(of("VERIFY_IDENTITY"), [true, "/ca", true]);
});

Deno.test("the CA file is readable by mysqld, is repaired, and follows no link", async () => {
  const directory = Deno.makeTempDirSync();
  using cleanup = new DisposableStack();
  cleanup.defer(() => Deno.removeSync(directory, { recursive: true }));
  const file = new CaFile("source");
  const { options: { sslCa }, problem } = await file.prepare(pinned, { directory });
  assert.equal(problem, null);
  assert.equal(Deno.statSync(sslCa).mode! & 0o777, 0o644);

  const other = `${directory}/secret`;
  Deno.writeTextFileSync(other, "secret", { mode: 0o600 });
  Deno.removeSync(sslCa);
  for (const link of [sslCa, `${sslCa}.new`]) Deno.symlinkSync(other, link);
  await file.prepare(pinned, { directory });
  assert.equal(Deno.readTextFileSync(sslCa), certificate);
  assert.equal(Deno.readTextFileSync(other), "secret");
  assert.equal(Deno.statSync(other).mode! & 0o777, 0o600);
});

Deno.test("without a writable directory the channel stays encrypted, and says why it is not verified", async () => {
  const { options, problem } = await new CaFile("source").prepare(pinned, {
    directory: "/missing",
  });
  assert.deepEqual(options, { ssl: true, sslCa: "", sslVerifyName: false });
  assert.match(problem ?? "", /cannot write \/missing/);
});
