import assert from "node:assert/strict";
import { followerFacts } from "../../tests/fakes/mysql_server.ts";
import { certificate } from "../../tests/fakes/mysqld/certificate.ts";
import type { Version } from "../version.ts";
import { Channel } from "./channel.ts";
import { receiverErrors } from "./receiver_errors.ts";
import { CaFile, channelTls, fixedTransport } from "./source_tls.ts";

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

const replication = followerFacts.replication!;
const source = { host: replication.sourceHost, port: replication.sourcePort };
const oldVersion: Version = { major: 5, minor: 7, patch: 44, text: "5.7.44" };

/** The CA file after handshakes have failed for a minute, with the error text of MySQL 5.7. */
async function caAfterFailures(
  serverUuid: string | null,
  { version = oldVersion, files = [] as readonly string[] } = {},
): Promise<string> {
  const dataDirectory = Deno.makeTempDirSync();
  using cleanup = new DisposableStack();
  cleanup.defer(() => Deno.removeSync(dataDirectory, { recursive: true }));
  if (serverUuid !== null) {
    Deno.writeTextFileSync(`${dataDirectory}/auto.cnf`, `[auto]\nserver-uuid=${serverUuid}\n`);
  }
  for (const name of files) Deno.writeTextFileSync(`${dataDirectory}/${name}`, "");
  let nowMs = 0;
  const members = fixedTransport(pinned);
  const channel = new Channel({
    replication: { password: "secret", members },
    accounts: { renews: () => false, pointed: () => {} },
    now: () => nowMs,
  });
  const failing = {
    ...replication,
    receiver: "connecting",
    receiverErrorNumber: receiverErrors.tlsFailed,
    receiverError: "error connecting to master 'repl@10.0.0.2:3306' - retry-time: 1  retries: 2",
  } as const;
  const facts = { ...followerFacts, version, dataDirectory, replication: failing };
  assert.notEqual((await channel.prepareTls(source, facts)).sslCa, "");
  nowMs = 60_000;
  const { ssl, sslCa } = await channel.prepareTls(source, facts);
  assert.equal(ssl, true);
  return sslCa;
}

Deno.test("a server that has another data directory than its agent replicates without the CA file", async () => {
  assert.equal(await caAfterFailures(null), "");
  assert.equal(await caAfterFailures(crypto.randomUUID()), "");
});

Deno.test("failed handshakes alone never turn the verification off", async () => {
  assert.notEqual(await caAfterFailures(followerFacts.serverUuid), "");
  assert.notEqual(await caAfterFailures(null, { version: followerFacts.version }), "");
  for (const damaged of [null, ""]) {
    assert.notEqual(await caAfterFailures(damaged, { files: ["mysql"] }), "");
  }
  const files = [replication.relayLogFile];
  assert.notEqual(await caAfterFailures(crypto.randomUUID(), { files }), "");
});
