import assert from "node:assert/strict";
import { createAuthority, issueCertificate } from "./authority.ts";
import { checkTls } from "./files.ts";
import { X509Certificate } from "node:crypto";

const config = { mode: "require", caFile: "/ca", certFile: "/cert", keyFile: "/key" } as const;
const ca = await createAuthority(100);
const other = await createAuthority(100);
const names = ["10.0.0.1", "db1.example", "fd00::1"];
const node = await issueCertificate(ca, { names, days: 10 });

Deno.test("a certificate is valid for each of its names, also in a bundle of CAs", async () => {
  const texts = { ...node, ca: `# comment\r\n${other.cert}${ca.cert}` };
  for (const host of [...names, null]) {
    const { expiresAt, caExpiresAt } = await checkTls(texts, config, host);
    assert.equal(Math.round((caExpiresAt - expiresAt) / 86_400_000), 90);
  }
});

Deno.test("each mistake in the files is named with its key", async () => {
  const expired = await issueCertificate(ca, { names, days: 1, issuedAt: Date.now() - 1e9 });
  const early = await issueCertificate(ca, { names, days: 1, issuedAt: Date.now() + 1e9 });
  const cases = [
    [{ ca: "" }, /ca-file "\/ca": it does not contain valid PEM/],
    [{ ca: other.cert }, /cert-file "\/cert": no CA in \/ca signed it/],
    [{ cert: node.cert.slice(0, 200) }, /cert-file .* valid PEM/],
    [{ key: other.key }, /key-file .* does not match/],
    [{ key: node.cert }, /key-file .* not an unencrypted PEM private key/],
    [ca, /is a CA, not a host certificate/],
    [expired, /it expired at .* run "xenon tls issue 10.0.0.1"/],
    [early, /not valid before/],
    [await issueCertificate(ca, { names: ["db2"], days: 1 }), /\(DNS:db2\) lack 10.0.0.1/],
  ] as const;
  for (const [change, message] of cases) {
    await assert.rejects(
      checkTls({ ...node, ca: ca.cert, ...change }, config, "10.0.0.1"),
      message,
    );
  }
  const mixed = { cert: ca.cert, key: other.key };
  await assert.rejects(issueCertificate(mixed, { names, days: 1 }), /does not belong/);
});

Deno.test("a certificate for 825 days stays within Apple's limit", async () => {
  const { cert } = await issueCertificate(ca, { names, days: 825 });
  const { validFrom, validTo } = new X509Certificate(cert);
  assert.equal(Date.parse(validTo) - Date.parse(validFrom), 825 * 86_400_000 - 1_000);
});
