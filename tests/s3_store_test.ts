/** The S3 client against the rules that AWS documents. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { createAuthority, issueCertificate } from "../agent/transport/tls/authority.ts";
import { Repository } from "../backup/repository/repository.ts";
import { closeHttpsClients, S3Store } from "../backup/repository/s3_store.ts";
import { bucketUrl, type S3Location, settingsOf } from "../backup/repository/settings.ts";
import { WallClock } from "./fakes/wall_clock.ts";
import { s3Error, S3Mock } from "./lab/s3_mock.ts";

const data = Buffer.from(randomBytes(300_000));

async function storeOf(s3: S3Mock, more = {}) {
  return (await Repository.open(settingsOf({ ...s3.options(), ...more }), { create: true })).store;
}

function interceptOnce(s3: S3Mock, answer: S3Mock["intercept"]): void {
  const usual = s3.intercept;
  s3.intercept = (request, serve) => {
    s3.intercept = usual;
    return answer(request, serve);
  };
}

/** On the client's side, because the server cannot tell when the first bytes have arrived. */
function breakNextResponse(onBreak: () => void): void {
  const usual = fetch;
  async function* broken(response: Response) {
    yield (await response.bytes()).subarray(0, 1_000);
    onBreak();
    throw new Error("connection reset");
  }
  globalThis.fetch = async (...request: Parameters<typeof fetch>) => {
    globalThis.fetch = usual;
    const response = await usual(...request);
    return new Response(ReadableStream.from(broken(response)), response);
  };
}

Deno.test("transient errors and an expired token are retried, and a refusal is not", async () => {
  await using s3 = new S3Mock();
  const store = await storeOf(s3);
  for (
    const [status, code] of [[400, "RequestTimeout"], [400, "BadDigest"], [
      503,
      "SlowDown",
    ]] as const
  ) {
    interceptOnce(s3, () => s3Error(status, code));
    await store.put(code, data);
    s3.expireToken();
    assert.ok(data.equals((await store.get(code))!));
  }
  interceptOnce(s3, () => s3Error(403, "AccessDenied"));
  await assert.rejects(store.put("x", data), /AccessDenied: check the S3 credentials/);
});

/** A credentials command that counts its runs, and runs `fault` first while that is set. */
class CredentialsCommand implements Disposable {
  readonly #directory = Deno.makeTempDirSync();
  readonly options;

  constructor({ credentialsFile }: S3Mock) {
    const s3CredentialsCommand =
      `cd ${this.#directory}; echo >> runs; . ./fault; cat ${credentialsFile}`;
    this.options = { s3CredentialsFile: "", s3CredentialsCommand };
    this.fail("");
  }

  get runs(): number {
    return Deno.readFileSync(`${this.#directory}/runs`).length;
  }

  fail(fault: string): void {
    Deno.writeTextFileSync(`${this.#directory}/fault`, fault);
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.#directory, { recursive: true });
  }
}

Deno.test("valid credentials stay in use while their renewal fails", async () => {
  for (const fault of ["exit 1", "exit 127", "exit 0", "kill -9 $$"]) {
    using clock = new WallClock();
    await using s3 = new S3Mock();
    s3.expireToken(new Date(clock.now + 120_000));
    using command = new CredentialsCommand(s3);
    const store = await storeOf(s3, command.options);
    command.fail(fault);
    clock.now += 90_000;
    await Promise.all(["a", "b", "c"].map((key) => store.put(key, data)));
    await store.put("d", data);
    assert.equal(command.runs, 2);
    clock.now += 30_000;
    await assert.rejects(store.put("e", data), /s3-credentials-command/);
    command.fail("");
    s3.expireToken();
    assert.ok(await store.put("e", data));
  }
});

Deno.test("without valid credentials, a failing command is retried like a 503", async () => {
  await using s3 = new S3Mock();
  using command = new CredentialsCommand(s3);
  const failOnce = ": > fault; exit 1";
  command.fail(failOnce);
  const store = await storeOf(s3, command.options);
  command.fail(failOnce);
  s3.expireToken();
  assert.ok(await store.put("x", data));
  assert.equal(command.runs, 4);
  command.fail("exit 127");
  await assert.rejects(storeOf(s3, command.options), /s3-credentials-command exited with code/);
  assert.equal(command.runs, 5, "A command that does not exist is not retried");
});

Deno.test("a credentials file may be missing while it is replaced", async () => {
  using clock = new WallClock();
  await using s3 = new S3Mock();
  const store = await storeOf(s3);
  await Deno.remove(s3.credentialsFile);
  clock.now += 3_600_000;
  assert.ok(await store.put("x", data));
  s3.expireToken();
});

Deno.test("a refusal by a server that has worked does not blame the endpoint", async () => {
  await using s3 = new S3Mock();
  interceptOnce(s3, () => s3Error(400, "InvalidRequest"));
  await assert.rejects(storeOf(s3), /check s3-endpoint/);
  const store = await storeOf(s3);
  for (const code of ["MaxVersionsExceeded", "InvalidRequest"]) {
    interceptOnce(s3, () => s3Error(400, code));
    await assert.rejects(store.put("x", data), /expires noncurrent versions$/);
  }
});

Deno.test("a server that offers HTTP/2 is used with HTTP/1.1", async () => {
  const authority = await createAuthority(1);
  const issued = await issueCertificate(authority, { names: ["127.0.0.1"], days: 1 });
  await using s3 = new S3Mock(issued);
  using cleanup = new DisposableStack();
  cleanup.defer(closeHttpsClients);
  const s3CaFile = cleanup.adopt(Deno.makeTempFileSync(), Deno.removeSync);
  await Deno.writeTextFile(s3CaFile, authority.cert);
  // HTTP/2 has :authority instead of this header.
  const hasHost = new Set<boolean>();
  s3.intercept = ({ headers }, serve) => (hasHost.add(headers.has("Host")), serve());
  await (await storeOf(s3, { s3CaFile })).put("x", data);
  assert.deepEqual([...hasHost], [true]);
  const client = cleanup.use(Deno.createHttpClient({ caCerts: [authority.cert] }));
  await (await fetch(s3.endpoint, { client })).bytes();
  assert.deepEqual([...hasHost], [true, false]);
});

Deno.test("a broken download continues where it stopped, unless the object has changed", async () => {
  await using s3 = new S3Mock();
  const store = await storeOf(s3);
  for (const content of [data, Buffer.from(randomBytes(data.length))]) {
    await store.put("x", data);
    const statuses: number[] = [];
    s3.intercept = (_, serve) => {
      const response = serve();
      statuses.push(response.status);
      return response;
    };
    breakNextResponse(() => s3.objects.set("x", { content, modifiedAt: 0 }));
    assert.ok(content.equals((await store.get("x"))!));
    assert.deepEqual(statuses, content === data ? [200, 206] : [200, 206, 200]);
  }
});

Deno.test("a part continues after a break of its connection, and may have no known length", async () => {
  await using s3 = new S3Mock();
  const store = await storeOf(s3);
  const part = Buffer.from(randomBytes(3 * 2 ** 20));
  await store.put("x", part);
  interceptOnce(s3, (_, serve) => new Response(ReadableStream.from([part]), serve()));
  assert.ok(part.equals((await store.get("x"))!));

  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const cut = new S3Store({
    ...settingsOf(s3.options()).location as S3Location,
    endpoint: `http://127.0.0.1:${listener.addr.port}`,
  }, 2);
  const read = cut.get("x");
  const half = part.length / 2;
  for (
    const [status, length, body] of [[200, part.length, part.subarray(0, half)], [
      206,
      half,
      part.subarray(half),
    ]] as const
  ) {
    const connection = await listener.accept();
    const request = Buffer.alloc(2 ** 12);
    await connection.read(request);
    assert.equal(request.includes(`bytes=${half}-`), status === 206);
    const head = `HTTP/1.1 ${status} OK\r\nETag: "1"\r\nContent-Length: ${length}\r\n\r\n`;
    await ReadableStream.from([Buffer.from(head), body]).pipeTo(connection.writable);
  }
  assert.ok(part.equals((await read)!));
});

Deno.test("a private CA is trusted from s3-ca-file or the system's store", async () => {
  const authority = await createAuthority(1);
  const issued = await issueCertificate(authority, { names: ["127.0.0.1"], days: 1 });
  await using s3 = new S3Mock(issued);
  using cleanup = new DisposableStack();
  cleanup.defer(closeHttpsClients);
  const s3CaFile = cleanup.adopt(Deno.makeTempFileSync(), Deno.removeSync);
  await assert.rejects(storeOf(s3), /add its CA to the system's store, or set s3-ca-file/);
  await assert.rejects(storeOf(s3, { s3CaFile }), /contains no certificate/);
  await Deno.writeTextFile(s3CaFile, authority.cert);
  assert.ok(await (await storeOf(s3, { s3CaFile })).put("x", data));
  cleanup.adopt(
    Deno.env.get("SSL_CERT_FILE"),
    (usual) =>
      usual === undefined ? Deno.env.delete("SSL_CERT_FILE") : Deno.env.set("SSL_CERT_FILE", usual),
  );
  Deno.env.set("SSL_CERT_FILE", s3CaFile);
  assert.ok(await (await storeOf(s3)).put("y", data));
});

Deno.test("s3-virtual-hosted puts the bucket in the host name", async () => {
  await using s3 = new S3Mock();
  const options = { ...s3.options(), s3VirtualHosted: true };
  assert.throws(() => settingsOf(options), /needs a host name/);
  const { location } = settingsOf({ ...options, s3Endpoint: "https://s3.example.com:9000/" });
  assert.equal(
    location.kind === "s3" && bucketUrl(location),
    "https://backups.s3.example.com:9000",
  );
});

Deno.test("storage without conditional writes is recognized, and keeps the first record", async () => {
  for (const support of ["honored", "ignored", "refused"] as const) {
    await using s3 = new S3Mock();
    s3.conditionalWrites = support;
    const repository = await Repository.open(settingsOf(s3.options()), { create: true });
    assert.equal(await repository.hasConditionalWrites(), support === "honored");
    assert.ok(await repository.writeOnce("x.json", { writer: 1 }));
    assert.ok(!await repository.writeOnce("x.json", { writer: 2 }));
    s3.conditionalWrites = "honored";
    assert.ok(await (await Repository.open(settingsOf(s3.options()))).hasConditionalWrites());
  }
});
