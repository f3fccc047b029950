/** Connects a running agent's certificates and cluster secret with its files, reloads and RPC methods. */
import { Periodic } from "../../../lib/periodic.ts";
import { type HostPaths, readFoundConfig } from "../../config/config.ts";
import { editSetting } from "../../config/config_edit.ts";
import type { Config } from "../../config/config_shape.ts";
import { Secret } from "../../config/secret.ts";
import type { LoadedSecrets } from "../../credentials/secrets.ts";
import { replaceInPlace } from "../../../lib/files.ts";
import type { ClientTls } from "../http/transport.ts";
import { ownAgentRoute } from "../../host/own_route.ts";
import { isOwnAgent } from "../../host/socket_owner.ts";
import type { Params } from "../../schemas/methods.ts";
import { createPeers, type PeerConnections, type PeersOptions } from "../rpc/peers.ts";
import type { SecretRing } from "../../credentials/secret_ring.ts";
import { SecretRotation } from "../rpc/secret_rotation.ts";
import { refusing, serve } from "../rpc/serve.ts";
import type { RpcMethods } from "../../schemas/rpc.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { AgentTls } from "./agent_tls.ts";
import type { Clock, Log } from "../../ports.ts";
import { storeCa } from "./ca_key.ts";
import { readUserText } from "../../../lib/text_file.ts";

const refreshMs = 10_000;

export interface SecurityOptions {
  readonly config: Config;
  /** The xenon version. */
  readonly version: string;
  readonly clock: Clock;
  readonly log: Log;
  /** The configuration file. */
  readonly path: string;
  readonly paths?: HostPaths | undefined;
  readonly loaded: LoadedSecrets;
  /** Null until the node has been built. */
  readonly node: () => { status(): NodeStatus } | null;
}

export class Security implements Disposable {
  readonly tls: AgentTls;
  readonly #options: SecurityOptions;
  readonly #rotation: SecretRotation;
  readonly #refresh: Periodic;

  private constructor(options: SecurityOptions, tls: AgentTls) {
    const { config, loaded, clock, log, node } = options;
    this.#options = options;
    this.tls = tls;
    this.#rotation = new SecretRotation({
      ring: ringOf(loaded),
      write: (text) => replaceInPlace(config.rpc.secretFile ?? "", text),
      busy: () => (node()?.status().backup.state ?? "NONE") !== "NONE",
      log,
    });
    this.#refresh = new Periodic({ clock, run: () => tls.refresh(), intervalMs: refreshMs });
    this.#refresh.start(refreshMs);
  }

  /** Rejects if TLS is on and its files cannot be used. */
  static async open(options: SecurityOptions): Promise<Security> {
    const security: Security = new Security(
      options,
      await AgentTls.open({
        ...options,
        members: () => options.node()?.status().members ?? [],
        connect: (files) => security.createPeers({ tls: () => files }),
      }),
    );
    return security;
  }

  get secret(): Secret {
    return this.#rotation.ring.current;
  }

  readonly otherSecrets = (): readonly Secret[] => this.#rotation.ring.others;

  /** The loaded secrets, with getters for those that change while the agent runs. */
  follow(mysqlPassword: () => Secret): LoadedSecrets {
    const rotation = this.#rotation;
    const { loaded } = this.#options;
    return {
      ...loaded,
      get replicationPassword() {
        return new Secret(loaded.passwords.replication.all[0] ?? "");
      },
      get mysqlPassword() {
        return mysqlPassword();
      },
      get rpcSecret() {
        return rotation.ring.current;
      },
      get otherRpcSecrets() {
        return rotation.ring.others;
      },
    };
  }

  /** A client that follows changes of the secret and the certificates. */
  createPeers(
    options: Pick<PeersOptions, "clusterId" | "nowMs"> & { tls?: ClientTls },
  ): PeerConnections {
    const rotation = this.#rotation;
    return createPeers({
      self: this.#options.config.server.id,
      version: this.#options.version,
      tls: this.tls.files,
      via: ownAgentRoute(this.#options.config),
      ...this.#options.config.rpc.hasDefaultSecret && { isOwnProcess: isOwnAgent },
      ...options,
      otherSecrets: this.otherSecrets,
      get secret() {
        return rotation.ring.current;
      },
    });
  }

  /** Rejects if the TLS settings cannot be used. Otherwise the result applies the new files. */
  async prepareReload(written: Config, loaded: () => Promise<LoadedSecrets>): Promise<() => void> {
    const applyTls = await this.tls.prepare(written.tls);
    const before = this.#rotation.ring;
    const ring = ringOf(await loaded());
    return () => {
      applyTls();
      const sameFile = written.rpc.secretFile === this.#options.config.rpc.secretFile;
      // A rotation step may have rewritten the file since it was read.
      if (sameFile && this.#rotation.ring === before) this.#rotation.reload(ring);
    };
  }

  methods(reload: () => Promise<unknown>): RpcMethods {
    return serve({
      "tls.hello": (_params, { peerName }) => ({ verified: typeof peerName === "string" }),
      "tls.status": () => this.tls.status(),
      "tls.setMode": (params) => refusing(() => this.#setMode(params, reload)),
      "tls.storeCa": (ca) =>
        refusing(() => storeCa(this.#options.config.tls, ca).then(() => this.tls.refresh())),
      "secret.step": (params) => refusing(() => this.#rotation.step(params)),
    });
  }

  [Symbol.dispose](): void {
    this.#refresh.stop();
  }

  async #setMode({ mode, write }: Params<"tls.setMode">, reload: () => Promise<unknown>) {
    const { path, paths, config } = this.#options;
    const text = await readUserText(path);
    const edited = editSetting(text, { section: "tls", name: "mode", value: mode });
    if ("refused" in edited) throw new Error(`${path}: ${edited.refused}`);
    const read = readFoundConfig({ path, text: edited.text, paths });
    if (read.kind === "wrong") throw new Error(`${path} has errors: run xenon config check`);
    await this.tls.prepare(read.config.tls);
    if (!write) return;
    if (edited.text !== text) await replaceInPlace(path, edited.text);
    await reload();
    if (config.tls.mode === mode) return;
    await replaceInPlace(path, text);
    throw new Error(`${path} cannot be reloaded: run xenon config reload on that host to see why`);
  }
}

function ringOf({ rpcSecret, otherRpcSecrets = [] }: LoadedSecrets): SecretRing {
  return { current: rpcSecret, others: otherRpcSecrets };
}
