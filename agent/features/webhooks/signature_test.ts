import assert from "node:assert/strict";
import { Secret } from "../../base/config/secret.ts";
import { keyOf, signedHeaders } from "./signature.ts";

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
