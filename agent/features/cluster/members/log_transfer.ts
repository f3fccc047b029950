/** Both ends of copying transactions from one member's log files to another member. */
import { dirname } from "node:path";
import { writeAll } from "../../../../lib/files.ts";
import {
  type Extract,
  extractBytes,
  extractMissing,
  readExtract,
} from "../../../../mysql/binary_log/extract.ts";
import { formatLine, parse, subtract, union } from "../../../../mysql/gtid.ts";
import { freeBytes } from "../../../../mysql/server/server_directories.ts";
import type { Params, Result } from "../../../schemas/methods.ts";
import type { RpcMethods } from "../../../schemas/rpc.ts";
import { seal, SEAL_NONCE_BYTES, unseal } from "../../../transport/rpc/sealing.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import { callSlow } from "../../../transport/rpc/slow_calls.ts";
import type { Context } from "../../context.ts";
import { rewindFiles } from "../../data/rewind/stopped_server.ts";
import { callOrThrow } from "../../peer_calls.ts";

export type TransferOptions = Pick<
  Context,
  | "clock"
  | "peers"
  | "secrets"
  | "state"
  | "store"
  | "jobs"
  | "node"
  | "mysqlServer"
  | "location"
  | "newUuid"
>;

export interface Found extends Result<"logs.find"> {
  readonly node: string;
  readonly transfer: string;
}

const chunkBytes = 2 ** 19;
const extractsMax = 8;
const deadlineMs = 30_000;
const method = "logs.read";

export class LogTransfer {
  readonly #options: TransferOptions;
  /** What was found, by transfer. */
  readonly #extracts = new Map<string, Extract>();

  constructor(options: TransferOptions) {
    this.#options = options;
  }

  methods(): RpcMethods {
    return serve({
      "logs.find": (params) => refusing(() => this.#serveFind(params)),
      "logs.read": (params) => refusing(() => this.#serveRead(params)),
    });
  }

  /** Has `node` search its logs for everything beyond `have`. `check` throws to end the wait. */
  async find(node: string, have: string, check: () => void): Promise<Found> {
    const { peers, clock, newUuid } = this.#options;
    const params = { transfer: newUuid(), have };
    const call = { method: "logs.find", params, deadlineMs, clock, onWait: check } as const;
    const answer = await callSlow(peers, node, call);
    if ("failed" in answer) throw new Error(answer.failed.message);
    return { ...answer.ok, node, transfer: params.transfer };
  }

  async download({ node, transfer, bytes }: Found, path: string, check: () => void): Promise<void> {
    const { peers, secrets: { otherRpcSecrets = [] } } = this.#options;
    // Applying them writes as much again to the binary log.
    if (await freeBytes(dirname(path)) < 2 * bytes) {
      throw new Error(`${dirname(path)} has no space for ${2 * bytes} bytes`);
    }
    using file = await Deno.open(path, { write: true, createNew: true, mode: 0o600 });
    for (let offset = 0; offset < bytes; check()) {
      const params = { transfer, offset };
      const { sealed } = await callOrThrow(peers, node, { method, params, deadlineMs });
      const text = [this.#secret, ...otherRpcSecrets].values()
        .map((secret) => unseal(sealed, { secret, method })).find((opened) => opened !== null);
      if (!text) throw new Error("rpc.secret-file differs");
      const chunk = Uint8Array.fromBase64(text);
      await writeAll(file, chunk);
      offset += chunk.length;
    }
  }

  async #serveFind({ transfer, have }: Params<"logs.find">): Promise<Result<"logs.find">> {
    const extract = await this.#search(have);
    this.#extracts.set(transfer, extract);
    const [oldest = ""] = this.#extracts.keys();
    if (this.#extracts.size > extractsMax) this.#extracts.delete(oldest);
    return {
      position: formatLine(extract.logged),
      gtids: formatLine(extract.gtids),
      bytes: extractBytes(extract),
      serverIds: [...extract.serverIds],
    };
  }

  /** Errant transactions never leave this server. */
  async #search(have: string): Promise<Extract> {
    const { mysqlServer, location, state, store, jobs } = this.#options;
    const { controlReason } = jobs();
    if (controlReason !== null) throw new Error(controlReason);
    const { binaryLog, relayLog } = (await rewindFiles(mysqlServer, location)).directories;
    const [binary, relay] = [binaryLog, relayLog].map((log) =>
      log && `${log.directory}/${log.base}`
    );
    const { durable, server } = state();
    const bases = [binary, (server.relayLog ?? durable.relayLog)?.name ?? relay]
      .filter((base) => typeof base === "string");
    const errant = union(parse(store.current.memory.errant), parse(server.errants?.skip ?? ""));
    const skipped = union(parse(have), errant);
    const all = await extractMissing(bases, skipped);
    // The binary log of a server that filters or skips changes lacks them under the same GTIDs.
    const skips = this.#options.node()?.status().suspect;
    const extract = skips
      ? await extractMissing(bases.filter((base) => base !== binary), skipped)
      : all;
    return { ...extract, logged: subtract(all.logged, subtract(errant, parse(have))) };
  }

  async #serveRead({ transfer, offset }: Params<"logs.read">): Promise<Result<"logs.read">> {
    const extract = this.#extracts.get(transfer);
    if (extract === undefined) throw new Error("the transfer has expired");
    const bytes = await readExtract(extract, offset, chunkBytes);
    const nonce = crypto.getRandomValues(new Uint8Array(SEAL_NONCE_BYTES));
    return { sealed: seal(bytes.toBase64(), { secret: this.#secret, method }, nonce) };
  }

  /** Only a cluster on one host has no cluster secret. */
  get #secret() {
    return this.#options.secrets.rpcSecret;
  }
}
