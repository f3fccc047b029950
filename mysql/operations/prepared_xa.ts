/** The statements that keep clients from the prepared XA transactions of a former primary. */
import { has } from "../capabilities.ts";
import type { Sessions } from "../client/sessions.ts";
import { rowsOf, text } from "../sql/rows.ts";
import type { Version } from "../version.ts";

export class PreparedXa {
  readonly #sessions: Pick<Sessions, "diagnose">;

  constructor(sessions: Pick<Sessions, "diagnose">) {
    this.#sessions = sessions;
  }

  /** A key for each prepared transaction, also for those that came by replication. */
  async list(): Promise<readonly string[]> {
    const rows = rowsOf(await this.#sessions.diagnose("XA RECOVER CONVERT XID"));
    return rows.map((row) =>
      ["formatID", "gtrid_length", "data"].map((name) => text(row, name)).join()
    );
  }

  /** Closes and refuses the sessions of all accounts without CONNECTION_ADMIN or SUPER. */
  async setOffline(isOn: boolean): Promise<void> {
    await this.#sessions.diagnose(`SET GLOBAL offline_mode = ${isOn ? "ON" : "OFF"}`);
  }

  /** The same for the next start, whoever performs it. MySQL 5.7 cannot persist a variable. */
  async setOfflineStart(isOn: boolean, version: Version): Promise<void> {
    if (!has(version, "SET PERSIST")) return;
    await this.#sessions.diagnose(
      isOn ? "SET PERSIST_ONLY offline_mode = ON" : "RESET PERSIST IF EXISTS offline_mode",
    );
  }
}
