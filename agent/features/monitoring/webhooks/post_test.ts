/** Posts to a local server that refuses, hangs, redirects, fails or accepts. */
import assert from "node:assert/strict";
import { Secret } from "../../../config/secret.ts";
import { createWebhookPost } from "./post.ts";
import { keyOf, signedHeaders } from "./signature.ts";
import type { WebhookEvent } from "./webhook_event.ts";

const event = {
  id: "c-7",
  type: "leader_changed",
  text: "b is now the primary: ü",
} as WebhookEvent;
const { signal } = new AbortController();
const secretText = "0123456789abcdef0123456789abcdef";

interface Heard {
  readonly headers: Headers;
  readonly body: string;
}

/** Serves `answer` at /PATH. The request hangs if `answer` never resolves. */
function listen(answer: (path: string) => Response | Promise<Response>) {
  const heard: Heard[] = [];
  const server = Deno.serve({ port: 0, hostname: "127.0.0.1", onListen() {} }, async (request) => {
    heard.push({ headers: request.headers, body: await request.text() });
    return await answer(new URL(request.url).pathname);
  });
  return { heard, server, at: (path: string) => `127.0.0.1:${server.addr.port}${path}` };
}

Deno.test("an error status is reported, and a redirect is not followed", async () => {
  const hanging = Promise.withResolvers<Response>();
  const { heard, server, at } = listen((path) => {
    if (path === "/hangs") return hanging.promise;
    if (path === "/moved") return Response.redirect(`http://${at("/good")}`, 302);
    return new Response("no", { status: path === "/good" ? 202 : 500 });
  });
  const options = { secretFile: () => null, version: "1" };
  const post = createWebhookPost({ ...options, deadlineMs: 30_000 });
  assert.equal(await post(`http://${at("/good")}`, event, signal), null);
  assert.equal(await post(`http://${at("/bad?token=s3cret")}`, event, signal), "it answers 500");
  const moved = await post(`http://${at("/moved")}`, event, signal);
  assert.equal(moved, "it answers 302, a redirect: name the final URL");
  assert.equal(heard.length, 3);
  const hasty = createWebhookPost({ ...options, deadlineMs: 300 });
  assert.equal(await hasty(`http://${at("/hangs")}`, event, signal), "no answer within 300 ms");
  hanging.resolve(new Response());
  const { port } = server.addr;
  await server.shutdown();
  const refused = await post(`https://${"me:s3cret"}@127.0.0.1:${port}/?t=s3cret)(`, event, signal);
  assert.match(refused ?? "", /Connection refused/);
  assert.doesNotMatch(refused ?? "", /s3cret|127\\.0/);
});

Deno.test("a post is signed with the current secret and uses the URL's login", async () => {
  const secretFile = await Deno.makeTempFile();
  const { heard, server, at } = listen(() => new Response());
  const post = createWebhookPost({ secretFile: () => secretFile, version: "1" });
  const url = `http://${"me:p%40ss"}@${at("/")}`;
  assert.match(await post(url, event, signal) ?? "", /^Cannot use webhooks\.secret-file .* empty/);
  assert.equal(heard.length, 0, "never without its signature");
  await Deno.writeTextFile(secretFile, `${secretText}\n`);
  assert.equal(await post(url, event, signal), null);
  const [{ headers, body } = { headers: new Headers(), body: "" }] = heard;
  assert.deepEqual(JSON.parse(body), event);
  assert.equal(headers.get("authorization"), `Basic ${btoa("me:p@ss")}`);
  const timestamp = Number(headers.get("webhook-timestamp"));
  assert.ok(Math.abs(Date.now() / 1_000 - timestamp) < 60);
  const expected = signedHeaders(new Secret(secretText), { id: event.id, timestamp, body });
  assert.equal(headers.get("webhook-signature"), expected["webhook-signature"]);
  assert.equal(await post(`http://${"me:50%ü%40%"}@${at("/")}`, event, signal), null);
  const login = heard[1]?.headers.get("authorization")?.replace("Basic ", "") ?? "";
  const bytes = Uint8Array.from(atob(login), (letter) => letter.charCodeAt(0));
  assert.equal(new TextDecoder().decode(bytes), "me:50%ü@%");
  await server.shutdown();
  await Deno.remove(secretFile);
});

Deno.test("the signature matches that of openssl", () => {
  const post = { id: "c-7", timestamp: 1785513513, body: '{"id":"c-7"}' };
  const stamp = { "webhook-id": "c-7", "webhook-timestamp": "1785513513" };
  assert.deepEqual(signedHeaders(new Secret("0123456789abcdef0123456789abcdef"), post), {
    ...stamp,
    "webhook-signature": "v1,k3GGe3wBD9CbGT+lM1KNpDK4Nnis6IfjebCI2IXYUqc=",
  });
  assert.deepEqual(signedHeaders(null, post), stamp);
});

Deno.test("a whsec_ secret is base64-decoded, as in the Standard Webhooks libraries", () => {
  const post = { id: "c-7", timestamp: 1785513513, body: '{"id":"c-7"}' };
  const secret = new Secret("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSwMfKQ9r8GKYo=");
  // Made by standardwebhooks 1.4.2 of npm.
  const expected = "v1,Dknm8xlLSpS6WVWHU2XwRSTP1Tz6LR4KI6+kqAKhodU=";
  assert.equal(signedHeaders(secret, post)["webhook-signature"], expected);
  for (const wrong of ["whsec_", "whsec_s3cret!", "whsec_s3cre"]) {
    assert.throws(() => keyOf(new Secret(wrong)), (error: Error) => {
      return /is not base64; create one with echo/.test(error.message) &&
        !error.message.includes("s3cre");
    });
  }
});
