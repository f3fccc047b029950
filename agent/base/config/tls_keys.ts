/** The [tls] section of the configuration. */
import { choice, path } from "./config_key.ts";

export const tlsModes = ["off", "prefer", "require"] as const;

export type TlsMode = typeof tlsModes[number];

export const TLS_DIRECTORY = "/etc/xenon/tls";

/** The names that `xenon tls init` and `xenon tls issue` use. */
export const tlsFileNames = { ca: "ca.pem", caKey: "ca.key", cert: "node.pem", key: "node.key" };

export const tls = {
  mode: choice("mode", "off", tlsModes).reload()
    .doc(
      "Mutual TLS: `off`, `prefer` or `require`.",
      "In a running cluster, change it with `xenon tls enable`.",
    ),
  caFile: path("ca-file", `${TLS_DIRECTORY}/${tlsFileNames.ca}`).reload()
    .doc("Trusted CA certificates (PEM)."),
  certFile: path("cert-file", `${TLS_DIRECTORY}/${tlsFileNames.cert}`).reload()
    .doc("This host's certificate and intermediates."),
  keyFile: path("key-file", `${TLS_DIRECTORY}/${tlsFileNames.key}`).reload()
    .doc("Its private key, mode 0600."),
};
