/** Reads when the TLS certificates that this node depends on expire. */
import type { Config } from "../../config/config_shape.ts";
import { caExpiry } from "../../credentials/ca_file.ts";
import type { Certificate, Certificates } from "./server.ts";
import type { TlsFiles } from "../../transport/tls/files.ts";

export function openCertificates(
  { mysql, replication }: Config,
  server: { certificateExpiry(): Promise<number | null> },
  agentTls: () => TlsFiles | null,
): Certificates {
  const verifying = Object.entries({ mysql, replication })
    .filter(([, { transport }]) => transport.mode.startsWith("VERIFY_"));
  let serverExpiry: number | null = null;
  let known: readonly Certificate[] = [];
  return {
    get known() {
      const files = agentTls();
      const own = files && { "tls.cert-file": files.expiresAt, "tls.ca-file": files.caExpiresAt };
      const entries = Object.entries(own ?? {});
      return [
        ...known,
        ...entries.map(([name, expiresAt]) => ({ name, expiresAt, verified: true })),
      ];
    },
    async read() {
      // An expired certificate can be the reason why this login fails.
      serverExpiry = await server.certificateExpiry().catch(() => serverExpiry);
      const authorities = await Promise.all(
        verifying.map(async ([section, { transport: { caFile } }]) => ({
          name: `${section}.ssl-ca`,
          expiresAt: caFile === null ? null : await caExpiry(caFile).catch(() => null),
        })),
      );
      known = [{ name: "server", expiresAt: serverExpiry }, ...authorities].flatMap((
        { name, expiresAt },
      ) => expiresAt === null ? [] : [{ name, expiresAt, verified: verifying.length > 0 }]);
    },
  };
}
