/** Global variables that are changed for a short time, and restored also after a crash. */
import { assignment } from "../sql/cluster_variables.ts";
import { type Query, text } from "../sql/rows.ts";
import { quoteVariable } from "../sql/sysvars.ts";

export type Changes = Readonly<Record<string, { readonly from: string; readonly to: string }>>;

/** Durable storage for the changes that may be in effect. */
export interface Journal {
  read(): Changes;
  write(changes: Changes): Promise<void>;
}

/** The value that a variable returns to. Any but the temporary value is the operator's. */
export function lastingValue(changes: Changes | undefined, name: string, running: string): string {
  const change = changes?.[name];
  return change?.to === running ? change.from : running;
}

export class TemporaryVariables {
  constructor(readonly query: Query, readonly journal: Journal) {}

  async set(name: string, to: string): Promise<void> {
    const changes = this.journal.read();
    const running = await this.#read(name);
    const from = lastingValue(changes, name, running);
    if (changes[name]?.from === from && changes[name].to === to) return await this.#write(name, to);
    if (running !== from) await this.#write(name, from);
    await this.journal.write({ ...changes, [name]: { from, to } });
    // The operator may have changed it during the write.
    await this.set(name, to);
  }

  /** Keeps the record, so that repeating the change needs no write to the journal. */
  async restore(name: string): Promise<void> {
    const running = await this.#read(name);
    const lasting = lastingValue(this.journal.read(), name, running);
    if (lasting !== running) await this.#write(name, lasting);
  }

  async restoreAll(): Promise<void> {
    for (const name of Object.keys(this.journal.read())) await this.restore(name);
    await this.journal.write({});
  }

  async #read(name: string): Promise<string> {
    const [row = {}] = await this.query(`SELECT @@GLOBAL.${quoteVariable(name)} AS value`);
    return text(row, "value");
  }

  async #write(name: string, value: string): Promise<void> {
    await this.query(`SET GLOBAL ${assignment(name, value)}`);
  }
}
