/** The schemas of the calls by which agents tell each other the certificates of their MySQL servers. */
import * as v from "valibot";
import { chainSchema, id } from "./membership.ts";

const certificateSchema = v.variant("kind", [
  v.object({ kind: v.literal("chain"), chain: chainSchema }),
  v.object({ kind: v.literal("none") }),
  v.object({ kind: v.literal("unreadable"), chain: v.optional(chainSchema) }),
]);

/** `address` is the `host:port` at which replicas connect. The certificate is null until it was read. */
export const reportSchema = v.object({ address: id, certificate: v.nullable(certificateSchema) });

export type CertificateReport = Readonly<v.InferOutput<typeof reportSchema>>;

/** With `fresh`, the receiver reads its certificate again. */
export const exchangeParams = v.object({ ...reportSchema.entries, fresh: v.boolean() });

/** `otherSite` asks for the certificate in any `replication.ssl-mode`, whose CA file that site lacks. */
export const transportParams = v.object({
  host: id,
  port: v.number(),
  otherSite: v.optional(v.boolean()),
});
