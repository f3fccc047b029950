/** Generates a mistaken transaction, and the work that follows it, from a seed. Pure. */
import { sequence } from "../../lab/profile/full_binlog.ts";
import type { Random } from "../../sim/random.ts";
import { type RandomTable, randomTable, seedStatements, some } from "./random_tables.ts";

/** What happens to one range of rows. No two changes share a row or a key. */
export interface Change {
  /** Null if it changes several tables in one transaction, whose conflict prevents all of its undo. */
  readonly table: string | null;
  readonly setup: readonly string[];
  readonly mistake: readonly string[];
  /** Correct work on the same rows, which may follow each mistaken UPDATE. */
  readonly between?: string;
  readonly later?: readonly string[];
  /** A statement that clients repeat during the undo. */
  readonly concurrent?: string;
  /** The number of rows, if the later work conflicts with the undo of all of them. */
  readonly conflicts?: number;
}

export interface Mistake {
  readonly tables: readonly Pick<RandomTable, "name" | "shown">[];
  readonly setup: readonly string[];
  readonly changes: readonly Change[];
}

/** Each change has this many values of `id` and `code`. The upper half starts unused. */
const rangeSize = 10_000;
const unused = rangeSize / 2;

/** Builds the statements for one range. */
class Rows {
  readonly count: number;
  readonly #random: Random;
  readonly #table: RandomTable;
  readonly #first: number;
  /** The columns that the mistake may update. Later work updates the others. */
  readonly #mistaken: RandomTable["columns"];

  constructor(random: Random, table: RandomTable, first: number) {
    this.count = random.chance(0.02) ? 1_200 : 1 + random.below(4);
    this.#random = random;
    this.#table = table;
    this.#first = first;
    this.#mistaken = some(random, table.columns);
  }

  get where(): string {
    return `WHERE id BETWEEN ${this.#first} AND ${this.#first + rangeSize - 1}`;
  }

  /** `id` and `code` are added to those columns. */
  insert(mark: string, { verb = "INSERT", id = 0, code = 0 } = {}): string {
    const { name, columns } = this.#table;
    return `${verb} INTO ${name} (id, code, mark, ${columns.map(({ name }) => name)})
      SELECT ${this.#first + id} + n, ${this.#first + code} + n, '${mark}',
        ${columns.map(({ values }) => this.#value(values))}
      FROM ${sequence(String(this.count).length)} WHERE n < ${this.count} ORDER BY n`;
  }

  insertChildren(): string {
    return `INSERT INTO child (id, parent) SELECT id, id FROM ${this.#table.name} ${this.where}`;
  }

  /** In descending order, so that a unique value can move to that of the next row. */
  update(...assignments: readonly string[]): string {
    return `UPDATE ${this.#table.name} SET ${assignments} ${this.where} ORDER BY id DESC`;
  }

  updateMistaken(...more: readonly string[]): string {
    return this.update(...this.#assignments(this.#mistaken), ...more);
  }

  updateOthers(): string {
    const others = this.#table.columns.filter((column) => !this.#mistaken.includes(column));
    return this.update(...this.#assignments(others), "hits = hits + 1");
  }

  /** The rows exchange their values of a unique column. */
  reverse(column: string): readonly string[] {
    const sum = 2 * this.#first + this.count - 1 + unused;
    return [`${column} + ${unused}`, `${sum} - ${column}`].map((to) =>
      this.update(`${column} = ${to}`)
    );
  }

  /** If the key has further columns, this is a range, which also locks gaps. */
  incrementFirst(): string {
    return `UPDATE ${this.#table.name} SET hits = hits + 1 WHERE id = ${this.#first}`;
  }

  delete(): string {
    return `DELETE FROM ${this.#table.name} ${this.where}`;
  }

  #assignments(columns: RandomTable["columns"]): readonly string[] {
    return columns.map(({ name, values }) => `${name} = ${this.#value(values)}`);
  }

  #value(values: readonly string[]): string {
    return this.#random.chance(0.15) ? "NULL" : this.#random.pick(values);
  }
}

/** Unless it has its own setup, the rows exist before the mistake. */
type Kind = (rows: Rows) => Omit<Change, "setup" | "table"> & Partial<Change>;

const wrong = "mark = 'wrong'";

const underWrites: Kind = (rows) => ({
  mistake: [rows.updateMistaken(wrong), rows.updateMistaken()],
  concurrent: rows.incrementFirst(),
});

const withoutConflict: readonly Kind[] = [
  (rows) => ({ mistake: [rows.updateMistaken()] }),
  (rows) => ({ mistake: [rows.updateMistaken()], later: [rows.updateOthers()] }),
  (rows) => ({ mistake: [rows.update("mark = 'RIGHT'")] }),
  (rows) => ({ mistake: [rows.updateMistaken(wrong), rows.updateMistaken()] }),
  (rows) => ({ mistake: [rows.update(wrong), rows.update("mark = 'right'")] }),
  (rows) => ({ mistake: [rows.delete()] }),
  (rows) => ({ mistake: [rows.updateMistaken(wrong), rows.delete()] }),
  (rows) => ({ mistake: [rows.insert("wrong", { verb: "REPLACE" })] }),
  (rows) => ({ mistake: [rows.insert("wrong", { verb: "REPLACE", id: unused })] }),
  (rows) => ({ mistake: [rows.update("code = code + 1")] }),
  (rows) => ({ mistake: [rows.update("id = id + 1")], later: [rows.update("hits = code")] }),
  (rows) => ({ mistake: rows.reverse("code") }),
  (rows) => ({ mistake: rows.reverse("id"), later: [rows.update("hits = code")] }),
  (rows) => ({ mistake: [rows.update(`id = id + ${unused}`)], later: [rows.updateOthers()] }),
  (rows) => ({ mistake: ["SAVEPOINT attempt", rows.delete(), "ROLLBACK TO attempt"] }),
  (rows) => ({ setup: [], mistake: [rows.insert("wrong")] }),
  (rows) => ({ setup: [], mistake: [rows.insert("wrong"), rows.updateMistaken()] }),
  (rows) => ({ setup: [], mistake: [rows.insert("wrong")], later: [rows.delete()] }),
  (rows) => ({
    setup: [],
    mistake: [rows.insert("wrong"), rows.delete()],
    later: [rows.insert("later")],
  }),
];

const withConflict: readonly Kind[] = [
  // All but the first two are equal to the mistake's value in the column's collation.
  ...["'later'", "NULL", "'WRONG'", "'wrong '", "'wröng'"].map((value): Kind => (rows) => ({
    mistake: [rows.updateMistaken(wrong)],
    later: [rows.update(`mark = ${value}`)],
  })),
  (rows) => ({ mistake: [rows.updateMistaken(wrong)], later: [rows.delete()] }),
  (rows) => ({ mistake: [rows.update(wrong)], later: [rows.delete(), rows.insert("wrong")] }),
  (rows) => ({ mistake: [rows.update(wrong)], later: [rows.update("mark = 'right'")] }),
  (rows) => ({ mistake: [rows.delete()], later: [rows.insert("later", { code: unused })] }),
  (rows) => ({
    mistake: [rows.update(`id = id + ${unused}`)],
    later: [rows.insert("later", { code: unused })],
  }),
  (rows) => ({ mistake: [rows.delete()], later: [rows.insert("later", { id: unused })] }),
  (rows) => ({
    mistake: [rows.update("code = NULL")],
    later: [rows.insert("later", { id: unused })],
  }),
  (rows) => ({ setup: [], mistake: [rows.insert("wrong")], later: [rows.updateOthers()] }),
];

const withChildren: readonly Kind[] = [
  (rows) => ({ setup: [], mistake: [rows.insert("wrong"), rows.insertChildren()] }),
  (rows) => ({
    setup: [],
    mistake: [rows.insert("wrong")],
    later: [rows.insertChildren()],
    conflicts: rows.count,
  }),
  (rows) => ({
    setup: [rows.insert("right"), rows.insertChildren()],
    mistake: [`DELETE FROM child ${rows.where}`],
    later: [rows.delete()],
    conflicts: rows.count,
  }),
];

const cascadingDelete: Kind = (rows) => ({
  setup: [rows.insert("right"), rows.insertChildren()],
  mistake: [rows.delete()],
});

/** No foreign key connects these. All work keeps the total of their amounts. */
export const ledgers = ["stock", "shipped", "returned"];

/** A transaction that moves amounts from the first ledger to the second, and what follows it. */
function transfer(random: Random, first: number): Change {
  const count = random.chance(0.2) ? 700 : 1 + random.below(4);
  const all = `WHERE id BETWEEN ${first} AND ${first + count - 1}`;
  const last = `WHERE id = ${first + count - 1}`;
  const fill = (table: string) =>
    `INSERT INTO ${table} (id, code, amount)
      SELECT ${first} + n, ${first} + n, 9 FROM ${sequence(3)} WHERE n < ${count}`;
  const move = (from: string, to: string, where: string) => [
    `INSERT INTO ${to} SELECT * FROM ${from} ${where}`,
    `DELETE FROM ${from} ${where}`,
  ];
  const book = (from: string, to: string, where: string) => [
    `UPDATE ${from} SET amount = amount - 1 ${where}`,
    `UPDATE ${to} SET amount = amount + 1 ${where}`,
  ];
  const { conflicting, ...change } = random.pick([{
    setup: [fill("stock")],
    mistake: move("stock", "shipped", all),
    conflicting: [
      [`INSERT INTO stock (id, code, amount) VALUES (${first + unused}, ${first + count - 1}, 0)`],
      move("shipped", "returned", last),
    ],
  }, {
    setup: ledgers.map(fill),
    mistake: book("stock", "shipped", all),
    conflicting: [book("stock", "returned", last), book("returned", "shipped", last)],
  }]);
  const later = ["BEGIN", ...random.pick(conflicting), "COMMIT"];
  return { table: null, ...change, ...random.chance(0.5) && { later, conflicts: 2 * count } };
}

/** The columns that concurrent clients change. Every table has them. */
export const clientColumns = ["hits", "touched"];

/** A generated table, with the columns that the changes need. */
function extendedTable(random: Random, name: string, key: string): RandomTable {
  const table = randomTable(random, name);
  const [create = "", ...inserts] = table.statements;
  const added = `code INT UNIQUE, mark VARCHAR(9) COLLATE utf8mb4_general_ci,
    region VARCHAR(9) NOT NULL DEFAULT 'é''', hits INT NOT NULL DEFAULT 0,
    touched TIMESTAMP(6) NULL ${random.pick(["", "DEFAULT NOW(6) ON UPDATE NOW(6)"])}, ${key}`;
  return {
    ...table,
    statements: [create.replace("PRIMARY KEY (id)", added), ...inserts],
    shown: [...table.shown, "code", "HEX(mark)", "HEX(region)"],
  };
}

/** Changes t0, t1, parent, child and the ledgers. With `cascades`, a foreign key changes further rows. */
export function randomMistake(random: Random, cascades: boolean): Mistake {
  const keys = ["PRIMARY KEY (id)", "PRIMARY KEY (id DESC, region)", "UNIQUE KEY (id)"];
  const tables = ["t0", "t1"].map((name) => extendedTable(random, name, random.pick(keys)));
  const parent = extendedTable(random, "parent", "PRIMARY KEY (id)");
  const action = random.pick(["CASCADE", "SET NULL", ...cascades ? [] : ["RESTRICT"]]);
  const createChild = `CREATE TABLE child (id INT PRIMARY KEY, parent INT, hits INT, touched DATE,
    FOREIGN KEY (parent) REFERENCES parent (id) ON DELETE ${action})`;
  const changes: Change[] = [];
  const add = (table: RandomTable, kinds: readonly Kind[]) => {
    for (const kind of kinds) {
      const rows = new Rows(random, table, (changes.length + 1) * rangeSize);
      const conflicts = withConflict.includes(kind) ? rows.count : 0;
      const change = { table: table.name, setup: [rows.insert("right")], conflicts, ...kind(rows) };
      changes.push({
        ...change,
        ...change.setup.length > 0 && { between: rows.update("hits = hits + 1") },
      });
    }
  };
  const kinds = random.chance(0.75) ? [...withoutConflict, ...withConflict] : withoutConflict;
  for (const table of tables) add(table, [underWrites, ...some(random, kinds)]);
  add(parent, [...some(random, withChildren, 0), ...cascades ? [cascadingDelete] : []]);
  for (let count = 0; count < 6; count++) {
    changes.push(transfer(random, (changes.length + 1) * rangeSize));
  }
  return {
    tables: [
      ...tables,
      parent,
      { name: "child", shown: ["id", "parent"] },
      ...ledgers.map((name) => ({ name, shown: ["id", "code", "amount"] })),
    ],
    setup: [
      ...seedStatements,
      ...[...tables, parent].flatMap(({ statements }) => statements),
      createChild,
      ...ledgers.map((name) =>
        `CREATE TABLE ${name} (id INT PRIMARY KEY, code INT UNIQUE, amount INT, hits INT, touched DATE)`
      ),
      ...changes.flatMap(({ setup }) => setup),
    ],
    changes,
  };
}

/** The change whose range has this `id`. */
export function changeOf(changes: readonly Change[], id: number): Change | undefined {
  return changes[Math.floor(id / rangeSize) - 1];
}
