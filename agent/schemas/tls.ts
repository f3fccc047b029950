/** Parameters and results of the RPC methods for TLS and for the cluster secret. */
import * as v from "valibot";

export const tlsModes = ["off", "prefer", "require"] as const;

export type TlsMode = typeof tlsModes[number];

export const TLS_DIRECTORY = "/etc/xenon/tls";

/** The names that `xenon tls init` and `xenon tls issue` use. */
export const tlsFileNames = { ca: "ca.pem", caKey: "ca.key", cert: "node.pem", key: "node.key" };

/** How the subject of a CA that xenon created begins. */
export const CA_NAME = "CN=xenon CA ";

const mode = v.picklist(tlsModes);

/** `verified` is true if the caller presented a certificate that this node trusts. */
export const helloSchema = v.object({ verified: v.boolean() });

export const statusSchema = v.object({
  mode,
  /** Milliseconds since 1970; null while TLS is off. */
  expiresAt: v.nullable(v.number()),
  caExpiresAt: v.nullable(v.number()),
  /** Problems with the files, and members that cannot be reached with mutual TLS. */
  problems: v.array(v.string()),
});

/** With `write` false, the change is only validated. */
export const setModeParams = v.object({ mode, write: v.boolean() });

/** PEM texts. */
export const caParams = v.object({ cert: v.string(), key: v.string() });

export const secretStepParams = v.object({
  step: v.picklist(["check", "accept", "use", "finish"]),
  secret: v.pipe(v.string(), v.regex(/^[!-~]{16,256}$/)),
});
