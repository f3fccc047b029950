/** Certificates for a lab cluster, in a directory beside each node's configuration. */
import type { ClusterNode } from "../../sandbox/cluster_node.ts";
import {
  createAuthority,
  issueCertificate,
  type KeyPair,
} from "../../agent/transport/tls/authority.ts";

export function tlsDirectory({ configPath }: ClusterNode): string {
  return configPath.replace(/\.toml$/, "-tls");
}

/** Appends a [tls] section that names the files in `tlsDirectory`. */
export function configureTls(node: ClusterNode, mode: string): void {
  const dir = tlsDirectory(node);
  const section = `[tls]\nmode = "${mode}"\nca-file = "${dir}/ca.pem"\n` +
    `cert-file = "${dir}/node.pem"\nkey-file = "${dir}/node.key"\n`;
  Deno.writeTextFileSync(node.configPath, section, { append: true });
}

/** A `prepare` function for a lab whose agents require mutual TLS. With "prefer", `node.call` works too. */
export function requireTls(mode = "require"): (node: ClusterNode) => Promise<void> {
  let authority: KeyPair | undefined;
  return async (node) => {
    authority ??= await createAuthority(365);
    const { cert, key } = await issueCertificate(authority, {
      names: [node.address.host],
      days: 365,
    });
    const dir = tlsDirectory(node);
    Deno.mkdirSync(dir);
    const files = { "ca.pem": authority.cert, "node.pem": cert, "node.key": key };
    for (const [name, text] of Object.entries(files)) {
      Deno.writeTextFileSync(`${dir}/${name}`, text, { mode: 0o600 });
    }
    configureTls(node, mode);
  };
}
