import assert from "node:assert/strict";
import { readConfigText } from "../../../config/config.ts";
import { RunningConfig } from "../../../config/running_config.ts";
import { PasswordRing } from "../../../../mysql/client/password_ring.ts";
import { Secret } from "../../../config/secret.ts";
import { read, writeDurably } from "../../../host/files.ts";
import type { Result } from "../../../schemas/methods.ts";
import type { RpcContext } from "../../../schemas/rpc.ts";
import { type HttpError, jsonReply } from "../../../transport/http/route.ts";
import { serveHttp } from "../../../transport/http/server.ts";
import { createAuthority, issueCertificate } from "../../../transport/tls/authority.ts";
import { readOwnCa, storeCa } from "../../../transport/tls/ca_key.ts";
import type { AuditEvent } from "../../web/auth/audit_log.ts";
import {
  formatToken,
  newPrivateKey,
  newTokenSecret,
  parseToken,
  redeemToken,
} from "../../../operations/join/exchange.ts";
import { JoinService } from "./service.ts";

const node = "127.0.0.2:8801";
const clusterSecret = "the secret of the cluster";

async function newCredentials() {
  const authority = await createAuthority(1);
  const host = await issueCertificate(authority, { names: ["127.0.0.1"], days: 1 });
  return { ...host, ca: authority.cert, authority };
}

function configIn(directory: string): RunningConfig {
  Deno.writeTextFileSync(`${directory}/signing`, "of the webhooks\n");
  const parsed = readConfigText(
    `raft = { meta-datadir = "${directory}", zone = "a", max-lag = 5000 }
    tls.ca-file = "${directory}/ca.pem"
    webhooks.secret-file = "${directory}/signing"`,
  );
  assert.ok(parsed.kind === "config");
  return new RunningConfig(parsed);
}

/** The service on a real port, with its files in a temporary directory. */
async function openIssuer(tls = true) {
  const directory = Deno.makeTempDirSync();
  const own = await newCredentials();
  Deno.writeTextFileSync(`${directory}/ca.pem`, own.ca);
  Deno.writeTextFileSync(`${directory}/ca.key`, own.authority.key);
  const state = { now: 0, presented: own, replies: "", audited: [] as (string | null)[] };
  const mysqlPassword = new Secret("");
  const replicationPassword = new Secret("of the replicas");
  const passwords = {
    admin: new PasswordRing([""]),
    replication: new PasswordRing(["of the replicas"]),
  };
  const options = {
    config: configIn(directory),
    secrets: {
      rpcSecret: new Secret(clusterSecret),
      mysqlPassword,
      replicationPassword,
      passwords,
    },
    files: { read, writeDurably },
    date: () => state.now,
    node: () => null,
    location: { service: null },
    history: { recordEvent: () => {} },
    tls: () => tls ? own : null,
  };
  const record = ({ error }: AuditEvent) => Promise.resolve(void state.audited.push(error));
  let service = await JoinService.open(options);
  const listener = await serveHttp({
    host: "127.0.0.1",
    port: 0,
    tls: () => tls ? state.presented : null,
    onFault: assert.ifError,
    async handler(request) {
      const page = service.pages().get(request.url.pathname)?.();
      if (page) return { status: page.status, headers: {}, body: page.text };
      const reply = await Promise.resolve(
        service.route({ change: record, deny: record }).handle(request),
      )
        .catch(({ status, message }: HttpError) => jsonReply(status, { because: message }));
      state.replies += reply.body;
      return reply;
    },
  });
  return {
    ...{ state, options, own, directory },
    restart: async () => service = await JoinService.open(options),
    async invite(id = node) {
      const secret = newTokenSecret();
      const params = { nodes: [id], secrets: { [id]: secret }, exclusive: true, forMs: 1_000 };
      const result = await service.methods()["join.invite"]?.(params, {} as RpcContext);
      const { caHash } = result as Result<"join.invite">;
      return { issuer: `127.0.0.1:${listener.endpoint.port}`, node: id, secret, caHash };
    },
    async [Symbol.asyncDispose]() {
      await listener.close(0);
      Deno.removeSync(directory, { recursive: true });
    },
  };
}

Deno.test("a token yields the secrets and the shared settings, encrypted even without TLS", async () => {
  for (const tls of [true, false]) {
    await using issuer = await openIssuer(tls);
    const token = await issuer.invite();
    const { settings, files, ca } = await redeemToken(token, newPrivateKey());
    assert.deepEqual(settings, { "raft.max-lag": 5000 });
    assert.equal(files["rpc.secret-file"], `${clusterSecret}\n`);
    assert.equal(files["webhooks.secret-file"], "of the webhooks\n");
    assert.deepEqual(ca, tls ? issuer.own.authority : null);
    assert.ok(!issuer.state.replies.includes(clusterSecret));
    assert.ok(
      !Deno.readTextFileSync(`${issuer.directory}/invitations.json`).includes(token.secret),
    );
    assert.deepEqual(issuer.state.audited, [null]);
  }
});

Deno.test("one of several hosts redeems a token, and only it can repeat that after a restart", async () => {
  await using issuer = await openIssuer();
  const token = await issuer.invite();
  const keys = Array.from({ length: 4 }, newPrivateKey);
  const round = async () => {
    await issuer.restart();
    return await Promise.all(keys.map((key) => redeemToken(token, key).then(() => "", String)));
  };
  const first = await round();
  assert.deepEqual(first.filter(Boolean), Array(3).fill("Error: the token has already been used"));
  assert.deepEqual(await round(), first);
});

Deno.test("wrong, expired and revoked tokens are refused and audited", async () => {
  await using issuer = await openIssuer();
  const withdrawn = await issuer.invite("127.0.0.3:8801");
  const replaced = await issuer.invite();
  const token = await issuer.invite();
  const refused = async (used: typeof token, reason: RegExp) => {
    await assert.rejects(redeemToken(used, newPrivateKey()), reason);
    assert.match(issuer.state.audited.pop() ?? "", reason);
  };
  for (const one of [withdrawn, replaced, { ...token, node: withdrawn.node }]) {
    await refused(one, /is wrong/);
  }
  await refused({ ...token, caHash: null }, /TLS was enabled/);
  issuer.state.now = 1_000;
  await refused(token, /has expired/);
  const current = await issuer.invite();
  issuer.options.secrets.rpcSecret = new Secret("the secret after a rotation");
  await refused(current, /cluster secret has replaced it/);
});

Deno.test("no request reaches an issuer whose CA or certificate does not match the token", async () => {
  await using issuer = await openIssuer();
  const token = await issuer.invite();
  await assert.rejects(
    redeemToken({ ...token, caHash: "0".repeat(64) }, newPrivateKey()),
    /its CA/,
  );
  issuer.state.presented = await newCredentials();
  await assert.rejects(redeemToken(token, newPrivateKey()), { name: "HandshakeError" });
  assert.deepEqual(issuer.state.audited, []);
});

Deno.test("a second CA is trusted beside the first, and replaces no key", async () => {
  await using issuer = await openIssuer();
  const { tls } = issuer.options.config;
  const second = await createAuthority(1);
  await assert.rejects(storeCa(tls, second), /key of another CA/);
  Deno.removeSync(`${issuer.directory}/ca.key`);
  assert.equal((await redeemToken(await issuer.invite(), newPrivateKey())).ca?.key, null);
  await storeCa(tls, second);
  assert.equal(Deno.readTextFileSync(tls.caFile), issuer.own.ca + second.cert);
  assert.equal((await readOwnCa(tls))?.key, second.key);
});

Deno.test("a token is read from its printed line, and no part of one is a token", () => {
  const token = { issuer: "[::1]:8801", node, secret: newTokenSecret(), caHash: "a".repeat(64) };
  const text = formatToken(token);
  assert.deepEqual(parseToken(`${node}  ${text}\r\n`), token);
  for (let end = 0; end < text.length; end++) assert.equal(parseToken(text.slice(0, end)), null);
});
