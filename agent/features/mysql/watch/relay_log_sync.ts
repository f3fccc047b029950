/**
 * Syncs a replica's relay log in the background. MySQL acknowledges a transaction before it is on the
 * disk, so a power failure could otherwise lose half a minute of the transactions that are not applied yet.
 *
 * The last moment is still at risk, and nothing is synced while the agent is down. A replica therefore
 * stays an uncertain voter after a power failure.
 */
import { alignedDelayMs, Periodic } from "../../../../lib/periodic.ts";
import { messageOf } from "../../../../lib/text.ts";
import { RelayLogFiles } from "../../../../mysql/replication/relay_log_files.ts";
import { text } from "../../../../mysql/sql/rows.ts";
import { isManaged } from "../../../../raft/model/state.ts";
import { failedCheck } from "../../../diagnosis/registry/finding.ts";
import type { Context } from "../../context.ts";

type Options = Pick<Context, "clock" | "state" | "facts" | "query" | "reportFindings">;

/** Leaves 50 ms for the sync, and shares its wake-ups with the check of the process. */
const intervalMs = 200;
/** A failure is reported once it has lasted this long. */
const failureMs = 5_000;

export class RelayLogSync {
  readonly #options: Options;
  /** Kept while the server does not respond, because its last events still need a sync. */
  #log: { readonly server: string; readonly files: RelayLogFiles } | null = null;
  #failingSince: number | null = null;

  constructor(options: Options) {
    this.#options = options;
  }

  start(): Disposable {
    const { clock } = this.#options;
    const run = async () => {
      const dueAt = clock.now() + alignedDelayMs(clock, intervalMs);
      await this.#sync().then(() => this.#succeeded(), (error) => this.#failed(error));
      return Math.max(0, dueAt - clock.now());
    };
    return new Periodic({ clock, run, intervalMs }).start();
  }

  async #sync(): Promise<void> {
    const { state, facts: readFacts, query } = this.#options;
    const facts = readFacts();
    const isNeedless = facts?.replication === null || facts?.durability.syncRelayLog === 1;
    if (isNeedless || !isManaged(state().durable)) this.#log = null;
    else if (facts !== null) {
      const server = `${facts.startedAt} ${facts.relayLogBase}`;
      if (server !== this.#log?.server) {
        const [row = {}] = await query("SELECT @@GLOBAL.relay_log_index AS path");
        this.#log = { server, files: new RelayLogFiles(facts.relayLogBase, text(row, "path", "")) };
      }
    }
    await this.#log?.files.sync();
  }

  #succeeded(): void {
    if (this.#failingSince !== null) this.#options.reportFindings("relay_log", []);
    this.#failingSince = null;
  }

  #failed(error: unknown): void {
    const { clock, facts, reportFindings } = this.#options;
    // A rebuild moves the files of a stopped server.
    if (facts() === null) return this.#succeeded();
    this.#failingSince ??= clock.now();
    if (clock.now() - this.#failingSince < failureMs) return;
    const message = `the agent cannot sync the relay log (${messageOf(error)}), so a power ` +
      "failure of this host can lose all transactions that it has acknowledged but not applied";
    reportFindings("relay_log", [failedCheck("relay_log_unsynced", message)]);
  }
}
