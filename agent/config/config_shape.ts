/** The `Config` record: one field for each declared key, plus the values derived from several. */
import type { SourceTransport } from "../../mysql/replication/source_tls.ts";
import type { Key, Value } from "./config_key.ts";
import { sectionNames, type sections, settings } from "./config_schema.ts";
import { agentPort, parseEndpoint } from "./endpoint.ts";
import { Secret } from "./secret.ts";
import { type RepositorySettings, settingsOf } from "../../backup/repository/settings.ts";
import { defaultVipLeaseMs, deriveTiming } from "./timing.ts";

/** Validated values by `Setting.path`. */
export type Values = ReadonlyMap<string, Value | null>;

/** A password is either in the configuration or in a file of its own. */
export type SecretSource =
  | { readonly kind: "inline"; readonly secret: Secret }
  | { readonly kind: "file"; readonly path: string };

type Fields<S> = { readonly [F in keyof S]: S[F] extends Key<infer T> ? T : never };
type Declared = { readonly [S in keyof typeof sections]: Fields<typeof sections[S]> };
type Shaped = ReturnType<typeof derive>;

export type Config = { readonly [S in keyof Shaped]: Readonly<Shaped[S]> };
/** One virtual IP: that of the primary, or the read address. */
export type VipConfig = Omit<NonNullable<Config["vip"]>, `read${string}`> & {
  readonly forReaders?: true;
};

/** `given` holds the paths of the keys that the file sets. */
export function shapeConfig(values: Values, given: ReadonlySet<string>): Config {
  const fields = (name: string) =>
    settings.filter(({ section }) => section === name)
      .map(({ field, path, convert }) => [field, convert(values.get(path) ?? null)]);
  const declared = sectionNames.map((name) => [name, Object.fromEntries(fields(name))]);
  return derive(Object.fromEntries(declared), given);
}

function derive(declared: Declared, given: ReadonlySet<string>) {
  const { server, raft, mysql, replication, vip, backup, rpc, tls } = declared;
  const endpoint = parseEndpoint(server.id) ?? { host: "127.0.0.1", port: agentPort };
  const timing = deriveTiming(declared);
  return {
    ...declared,
    server: { ...server, endpoint },
    raft: { ...raft, ...timing.raft },
    mysql: {
      ...withLogin(mysql),
      /** The address at which replicas and clients reach the server. */
      advertised: parseEndpoint(mysql.advertise ?? "") ??
        parseEndpoint(`${mysql.advertise ?? ""}:${mysql.port}`) ??
        { host: endpoint.host, port: mysql.port },
      ...timing.mysql,
      diskTimeoutMs: Math.max(timing.mysql.hungMs, mysql.diskTimeoutMs ?? 0),
      busyMs: Math.max(timing.mysql.hungMs, mysql.busyMs),
    },
    replication: withLogin(replication),
    vip: vip.address === "" ? null : {
      ...vip,
      prefix: !given.has("vip.prefix") && vip.address.includes(":") ? 64 : vip.prefix,
      ...given.has("vip.prefix") ? {} : { hasDefaultPrefix: true as const },
      leaseMs: vip.leaseMs ?? defaultVipLeaseMs(raft),
    },
    backup: { ...backup, sshHost: backup.sshHost ?? endpoint.host },
    rpc: {
      ...rpc,
      bindHost: rpc.bindHost ?? endpoint.host,
      /** The agent creates the secret, and `secretFile` is the place that it has on this host. */
      hasDefaultSecret: !given.has("rpc.secret-file"),
    },
    tls: {
      ...tls,
      /** By the user's choice, as opposed to the default. Tokens may then travel without TLS. */
      isTurnedOff: tls.mode === "off" && given.has("tls.mode"),
    },
  };
}

/** Combines the password and TLS keys. The plain password does not stay in the record. */
function withLogin<S extends Omit<Declared["replication"], "user">>(section: S) {
  const { passwd, passwdFile, sslMode, sslCa, ...rest } = section;
  const password: SecretSource = passwdFile === null
    ? { kind: "inline", secret: new Secret(passwd) }
    : { kind: "file", path: passwdFile };
  const transport: SourceTransport = { mode: sslMode, caFile: sslCa };
  return { ...rest, password: password as SecretSource, transport };
}

/** Null if no read address is configured. */
export function readAddressOf({ vip }: Pick<Config, "vip">): VipConfig | null {
  return vip?.readAddress ? { ...vip, address: vip.readAddress, forReaders: true } : null;
}

/** Null if no repository is configured. */
export function repositorySettings({ repository }: Config): RepositorySettings | null {
  return repository.url === "" ? null : settingsOf(repository);
}

/** Beside the state directory, because MySQL's account cannot enter that one. */
export function workDirectoryOf({ repository, raft }: Config): string {
  return repository.workDirectory.replace(/\/+$/, "") ||
    `${raft.stateDirectory.replace(/\/+$/, "")}-work`;
}

export const notConfigured = "No backup repository is configured: run xenon backup setup URL";
