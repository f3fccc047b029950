/** Without a configuration file, doctor uses the one that `xenon init` would write. */
import { parseConfig } from "../../agent/base/config/config.ts";
import type { Config } from "../../agent/base/config/config_shape.ts";
import { agentPort, formatEndpoint, isLoopback } from "../../agent/base/config/endpoint.ts";
import { renderSettings, type TomlValue } from "../config/toml_text.ts";
import type { Setup } from "../ports.ts";

const mysqlPort = 3306;

/** Uses the detected MySQL and the first routable address. */
export async function firstConfig(setup: Setup): Promise<Config> {
  const [server, addresses] = await Promise.all([
    setup.findServer({ socket: null, port: mysqlPort }),
    setup.addresses(),
  ]);
  const own = addresses.find(({ address }) => !isLoopback(address) && !address.startsWith("fe80:"));
  const host = own?.address ?? "127.0.0.1";
  const settings: Readonly<Record<string, TomlValue | null>> = {
    "server.endpoint": formatEndpoint({ host, port: agentPort }),
    "mysql.socket": server?.socket ?? null,
    "mysql.service": server?.service ?? null,
    "mysql.defaults-file": server?.defaultsFile ?? null,
    "mysql.mysqld": server?.mysqld ?? null,
  };
  const known = Object.entries(settings).flatMap(([key, value]) =>
    value === null ? [] : [[key, value] as const]
  );
  const result = parseConfig(renderSettings(new Map(known), { head: [] }));
  if (result.kind === "config") return result.config;
  throw new Error("Cannot check this host: the detected settings are invalid");
}
