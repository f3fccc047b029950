/** Global variables that are changed for a short time, and restored also after a crash. */
import { assignment } from "../sql/cluster_variables.ts";
import { type Query, text } from "../sql/rows.ts";
import { quoteVariable } from "../sql/sysvars.ts";

/** `to` has the newest temporary value and the previous one. */
export type Changes = Readonly<Record<string, { readonly from: string; readonly to: string[] }>>;

/** Durable storage for the changes that may be in effect. */
export interface Journal {
  read(): Changes;
  write(changes: Changes): Promise<void>;
}

/** The value that a variable returns to. Any but the temporary value is the operator's. */
export function lastingValue(changes: Changes | undefined, name: string, running: string): string {
  const change = changes?.[name];
  return change?.to.includes(running) ? change.from : running;
}

export class TemporaryVariables {
  constructor(readonly query: Query, readonly journal: Journal) {}

  async set(name: string, to: string): Promise<void> {
    const changes = this.journal.read();
    const { running, lasting: from } = await this.read(name);
    const isRecorded = changes[name]?.from === from && changes[name].to.includes(to);
    if (isRecorded) return await this.#write(name, to);
    await this.journal.write({ ...changes, [name]: { from, to: [to, running] } });
    // The operator may have changed it during the write.
    await this.set(name, to);
  }

  /** Keeps the record, so that repeating the change needs no write to the journal. */
  async restore(name: string): Promise<void> {
    const { running, lasting } = await this.read(name);
    if (lasting !== running) await this.#write(name, lasting);
  }

  async restoreAll(): Promise<void> {
    for (const name of Object.keys(this.journal.read())) await this.restore(name);
    await this.journal.write({});
  }

  async read(name: string) {
    const [row = {}] = await this.query(`SELECT @@GLOBAL.${quoteVariable(name)} AS value`);
    const running = text(row, "value");
    return { running, lasting: lastingValue(this.journal.read(), name, running) };
  }

  async #write(name: string, value: string): Promise<void> {
    await this.query(`SET GLOBAL ${assignment(name, value)}`);
  }
}
