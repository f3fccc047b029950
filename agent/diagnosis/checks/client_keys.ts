/** Compares the keys that clients can pin. Different ones are MySQL's default, so this is a note. Pure. */
import type { Diagnostics } from "../../schemas/checks.ts";
import { type Finding, remedyOf } from "../registry/finding.ts";

const labels = [["ca", "CA certificates"], ["rsa", "RSA keys"]] as const;

export function* compareClientKeys(members: readonly Diagnostics[]): Iterable<Finding> {
  const differing = labels.filter(([key]) =>
    new Set(members.flatMap(({ clientKeys }) => clientKeys?.[key] ?? [])).size > 1
  );
  if (differing.length === 0) return;
  const what = differing.map(([, label]) => label).join(" and ");
  yield {
    name: "client_keys_differ",
    message:
      `the MySQL servers have different ${what}, so a client that uses a copy of one cannot ` +
      "log in after a failover, nor can a caching_sha2_password client without TLS or key retrieval",
    ...remedyOf("client_keys_differ"),
  };
}
