/**
 * The TLS options of a replication channel or a clone. mysqld verifies a server only with a CA file, so
 * the CA of the expected certificate is written to one that mysqld may read, also under AppArmor.
 */
import { open, rename, rm } from "node:fs/promises";
import { replaceable } from "../../lib/replaceable.ts";
import { messageOf } from "../../lib/text.ts";
import { verificationOf } from "../client/server_certificate.ts";
import { type TransportSettings, verifiesServer } from "../client/transport.ts";
import type { ServerFacts } from "../facts/facts.ts";
import type { ChannelTls, SourceAddress } from "../sql/dialect.ts";

export type SourceTransport = TransportSettings;

/** The settings for connections to other members. */
export interface MemberTransports {
  /**
   * Rejects if the server's certificate is not known. `fresh` asks its agent again. A "probe" predicts
   * the "channel", and reads no rows. Any other use requires TLS unless the user has disabled it.
   */
  transportTo(
    server: Pick<SourceAddress, "host" | "port">,
    how: {
      readonly use: "channel" | "probe" | "rows";
      readonly fresh: boolean;
      /** The server's agent, for a node that has no member list. */
      readonly agent?: string;
    },
  ): Promise<SourceTransport>;
}

export interface PreparedTls {
  readonly options: ChannelTls;
  /** Why a pinned certificate is not verified. The connection is still encrypted. */
  readonly problem: string | null;
}

/** For a process that does not hear from the other agents. */
export function fixedTransport(transport: SourceTransport): MemberTransports {
  return { transportTo: () => Promise.resolve(transport) };
}

/** The options of a mode, without regard to a pinned certificate. */
export function channelTls({ mode, caFile }: SourceTransport): ChannelTls {
  return {
    ssl: mode !== "DISABLED",
    sslCa: verifiesServer(mode) ? caFile ?? "" : "",
    sslVerifyName: mode === "VERIFY_IDENTITY",
  };
}

/** mysqld reads the file at each connection, so a new certificate needs no change of the channel. */
export class CaFile {
  readonly #name: string;
  #written = "";

  /** The prefix keeps the file out of copies, and out of the moves of a rebuild. */
  constructor(purpose: "source" | "upstream" | "donor") {
    this.#name = `.xenon-${purpose}-ca.pem`;
  }

  /** Without `check`, a file that was already written is assumed to exist. */
  async prepare(
    transport: SourceTransport,
    { directory, check = true }: { readonly directory: string; readonly check?: boolean },
  ): Promise<PreparedTls> {
    const options = channelTls(transport);
    if (transport.pinned === undefined) return { options, problem: null };
    if (transport.pinned === "") return { options, problem: "its agent cannot read it" };
    const verification = await verificationOf(transport.pinned);
    if ("problem" in verification) return { options, problem: verification.problem };
    const path = `${directory}/${this.#name}`;
    try {
      await this.#write(path, verification.ca, check);
      return { options: { ...options, sslCa: path }, problem: null };
    } catch (error) {
      return { options, problem: `the agent cannot write ${path} (${messageOf(error)})` };
    }
  }

  async #write(path: string, ca: string, check: boolean): Promise<void> {
    if (!check && this.#written === path + ca) return;
    if (await Deno.readTextFile(path).catch(() => "") !== ca) await replaceFile(path, ca);
    this.#written = path + ca;
  }
}

/**
 * Whether the server has other files at this path than the agent, as in a container. A missing or
 * damaged auto.cnf does not show that, because a running server does not need it.
 */
export async function isOtherDirectory(
  { dataDirectory, serverUuid, replication }: ServerFacts,
): Promise<boolean> {
  const lacks = (name: string) =>
    Deno.lstat(`${dataDirectory}/${name}`).then(
      () => false,
      (error) => error instanceof Deno.errors.NotFound,
    );
  if (replication?.relayLogFile && !await lacks(replication.relayLogFile)) return false;
  const identity = await Deno.readTextFile(`${dataDirectory}/auto.cnf`).catch(() => "");
  const uuid = /[0-9a-f-]{36}/.exec(identity.toLowerCase())?.[0];
  return uuid === undefined ? await lacks("mysql") : uuid !== serverUuid;
}

/**
 * Not synced: a failover waits for this, and a damaged file is written again. No step follows a link,
 * because the directory belongs to MySQL's user.
 */
export const replaceFile = replaceable(async (path: string, content: string): Promise<void> => {
  const temporary = `${path}.new`;
  await rm(temporary, { force: true });
  const file = await open(temporary, "wx");
  await file.writeFile(content).then(() => file.chmod(0o644)).finally(() => file.close());
  await rename(temporary, path);
});
