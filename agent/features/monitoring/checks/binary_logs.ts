/**
 * Reports binary logs that were deleted behind the server. Connected replicas keep reading a deleted
 * file, but none can connect again, so a primary switches over while they are connected.
 */
import { basename } from "node:path";
import { backoffMs } from "../../../../lib/backoff.ts";
import type { DeletedLogs } from "../../../../mysql/binary_log/files.ts";
import { quoteString } from "../../../../mysql/sql/quote.ts";
import { isStarting } from "../../../../raft/model/reason_messages.ts";
import { isManaged } from "../../../../raft/model/state.ts";
import { successorsOf } from "../../../../raft/switchover/transfer.ts";
import { chooseTarget } from "../../../operations/switchover_targets.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import type { Context } from "../../context.ts";
import { rebuildRemedy } from "../../../diagnosis/checks/remedies.ts";
import { askToLead } from "../../peer_calls.ts";
import { commands } from "../../../diagnosis/registry/commands.ts";

export type BinaryLogCheckOptions = Pick<
  Context,
  | "protocol"
  | "clock"
  | "log"
  | "peers"
  | "state"
  | "facts"
  | "administration"
  | "reportFindings"
  | "mysqlServer"
>;

/** A rotation or purge changes the files and the index one after the other. */
const confirmMs = 500;
const polledMs = 100;
const retry = { firstMs: 5_000 };

export class BinaryLogCheck {
  readonly #options: BinaryLogCheckOptions;
  #suspected: string | undefined;
  #deleted: DeletedLogs | null = null;
  #index = { key: "", path: "" };
  /** Each failed switchover may have delayed writes, so the intervals double. */
  #retry = { at: 0, attempts: 0 };

  constructor(options: BinaryLogCheckOptions) {
    this.#options = options;
  }

  async run(): Promise<number | void> {
    const { administration, facts, state, reportFindings } = this.#options;
    const report = () => reportFindings("binary logs", () => this.#findings());
    if (facts() === null) return report();
    const applies = facts()?.logBin && isManaged(state().durable);
    let deleted = applies
      ? await administration.deletedLogs((path) => this.#realIndex(path))
      : null;
    const confirmed = deleted?.path === this.#suspected;
    this.#suspected = deleted?.path;
    if (deleted !== null && !confirmed) return confirmMs;
    if (deleted?.kind === "current") {
      // Without that file, only a rebuild repairs the server.
      const kept = await administration.keepLogNumber(deleted.path).then(() => true, () => false);
      if (!kept) deleted = { ...deleted, kind: "index" };
    }
    this.#deleted = deleted;
    report();
    if (deleted === null) this.#retry = { at: 0, attempts: 0 };
    if (deleted === null || deleted.kind === "older") return;
    // The history takes the cause of the switchover from the next poll.
    if (state().server.healthWarning === null) return polledMs;
    await this.#switchOver();
  }

  #findings(): readonly Finding[] {
    const { role, server } = this.#options.state();
    if (this.#suspected !== undefined && (server.health === "dead" || isStarting(server))) {
      const command = commands.rebuild({ force: true });
      const fix = `if MySQL does not start, run "${command.line}"`;
      const message = "binary logs of this server were deleted";
      return [{ name: "binlog_missing", message, fix, command }];
    }
    return this.#deleted ? [findingOf(this.#deleted, role === "leader")] : [];
  }

  async #realIndex(reported: string): Promise<string> {
    const { mysqlServer, state } = this.#options;
    const key = JSON.stringify([state().server.incarnation, reported]);
    if (key !== this.#index.key) {
      this.#index = { key, path: await mysqlServer.binaryLogIndex(reported) };
    }
    return this.#index.path;
  }

  async #switchOver(): Promise<void> {
    const { protocol, clock, log, peers } = this.#options;
    const state = this.#options.state();
    const { at, attempts } = this.#retry;
    if (state.role !== "leader" || state.paused || clock.now() < at) return;
    const able = successorsOf(protocol, state, clock.now())
      .filter(({ id, refused }) => refused === null && !state.replies[id]?.healthWarning)
      .map(({ id }) => id);
    if (able.length === 0) return;
    // A switchover can also fail after its target has accepted, so the members take turns.
    const preferred = able[attempts % able.length];
    const among = (id: string) => able.some((one) => one === id);
    const target = await chooseTarget(this.#options, { preferred, among });
    if ("id" in target) {
      const message = `Switching over to ${target.id}, because the binary log was deleted`;
      log.write("warning", message, {});
    }
    const failure = "id" in target
      ? await askToLead(peers, target.id, 3 * protocol.transferMs)
      : target.reason;
    if (failure !== null) log.write("warning", `The switchover failed: ${failure}`, {});
    this.#retry = { at: clock.now() + backoffMs(retry, attempts), attempts: attempts + 1 };
  }
}

function findingOf({ kind, path }: DeletedLogs, leads: boolean): Finding {
  const file = basename(path);
  const next = file.replace(
    /\d+$/,
    (digits) => String(Number(digits) + 1).padStart(digits.length, "0"),
  );
  const purge = `PURGE BINARY LOGS TO ${quoteString(next)}`;
  if (kind === "older") {
    const message = `the binary log ${file} was deleted, but MySQL still lists it`;
    return {
      name: "binlog_index_stale",
      message,
      fix: `run ${purge}, which also removes the older logs`,
      sql: purge,
    };
  }
  const name = "binlog_missing";
  const message = `the binary log was deleted or overwritten (${file}), so this server cannot ` +
    "serve as a source, and may not start again";
  if (kind === "current") {
    const sql = `FLUSH BINARY LOGS; ${purge}`;
    return { name, message, fix: `${leads ? "unless it switches over, " : ""}run ${sql}`, sql };
  }
  const command = commands.switchover;
  return { name, message, ...leads ? { fix: `run "${command.line}"`, command } : rebuildRemedy() };
}
