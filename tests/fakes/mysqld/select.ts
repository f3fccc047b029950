/** Evaluates SELECT statements with subqueries and unions, but without joins or groups. */
import { createHash } from "node:crypto";
import { tokensOf } from "../../../mysql/sql/tokens.ts";
import { unsupported } from "./errors.ts";

export type Value = string | number | null;
export type Row = Readonly<Record<string, Value>>;

/** Names are in lower case, also those of columns. */
export interface Source {
  table(name: string): readonly Row[];
  variable(name: string): Value;
  /** The session's user@host. */
  readonly account: string;
}

/** `rows` are those that an aggregate function covers. */
type Expression = (source: Source, row: Row, rows?: readonly Row[]) => Value;
type Query = (source: Source) => readonly Row[];

const parsed = new Map<string, Query>();

export function select(sql: string, source: Source): readonly Row[] {
  if (!parsed.has(sql)) parsed.set(sql, new Parser(sql).statement());
  return parsed.get(sql)!(source);
}

const isTrue = (value: Value = null) => Boolean(Number(value));
const folded = (value: Value) => String(value).toLowerCase();

/** From the lowest precedence to the highest. */
const operators: readonly Readonly<Record<string, (a: Value, b: Value) => boolean | number>>[] = [
  { or: (a, b) => isTrue(a) || isTrue(b) },
  { and: (a, b) => isTrue(a) && isTrue(b) },
  {
    "=": (a, b) => folded(a) === folded(b),
    "< >": (a, b) => folded(a) !== folded(b),
    "> =": (a, b) => Number(a) >= Number(b),
    ">": (a, b) => Number(a) > Number(b),
    regexp: (a, b) => new RegExp(folded(b)).test(folded(a)),
  },
  { "+": (a, b) => Number(a) + Number(b), "-": (a, b) => Number(a) - Number(b) },
];

const functions: Readonly<Record<string, (values: Value[], source: Source) => Value | undefined>> =
  {
    coalesce: (values) => values.find((value) => value !== null),
    concat: (values) => values.join(""),
    concat_ws: ([separator, ...values]) => values.join(String(separator)),
    current_user: (_, { account }) => account,
    floor: ([value]) => value && Math.floor(Number(value)),
    if: ([condition, then, otherwise]) => isTrue(condition) ? then : otherwise,
    ifnull: ([value, fallback]) => value ?? fallback,
    left: ([text, length]) => text?.toString().slice(0, Number(length)),
    sha2: ([text]) => createHash("sha256").update(String(text)).digest("hex"),
    unix_timestamp: ([time = Date.now()]) => time && Math.floor(new Date(time).getTime() / 1_000),
    upper: ([text]) => text?.toString().toUpperCase(),
    user: (_, { account }) => account,
    version: (_, source) => source.variable("version"),
  };

const aggregates: Readonly<Record<string, (values: Value[]) => Value>> = {
  count: (values) => values.length,
  group_concat: (values) => values.join() || null,
  max: (values) => values.length === 0 ? null : Math.max(...values.map(Number)),
  min: (values) => values.length === 0 ? null : Math.min(...values.map(Number)),
};

class Parser {
  readonly #tokens: readonly string[];
  #at = 0;
  #hasAggregate = false;

  constructor(sql: string) {
    this.#tokens = [...tokensOf(sql)].flatMap(({ kind, text }) => kind === "space" ? [] : text);
  }

  statement(): Query {
    this.#expect("select");
    const query = this.#union();
    return this.#at === this.#tokens.length ? query : unsupported(this.#next());
  }

  #union(): Query {
    const names: string[] = [];
    const parts = [this.#select(names)];
    while (this.#take("union all select") || this.#take("union select")) {
      parts.push(this.#select(names));
    }
    return (source) => parts.flatMap((part) => part(source));
  }

  /** The first SELECT of a union fills `names`. DISTINCT and ORDER BY have no effect. */
  #select(names: string[]): Query {
    const outer = this.#hasAggregate;
    this.#hasAggregate = false;
    this.#take("distinct");
    const columns = this.#list(() => {
      const start = this.#at;
      const column = this.#expression();
      names.push(this.#take("as") ? this.#next() : this.#tokens.slice(start, this.#at).join(""));
      return column;
    });
    const isAggregate = this.#hasAggregate;
    this.#hasAggregate = outer;
    const table = this.#take("from") ? this.#path().join(".") : null;
    if (this.#take("as") || /^[a-z]$/.test(this.#tokens[this.#at] ?? "")) this.#next();
    const where = this.#take("where") ? this.#expression() : () => 1;
    if (this.#take("order by")) this.#list(() => [this.#expression(), this.#take("desc")]);
    const limit = this.#take("limit") ? Number(this.#next()) : Infinity;
    return (source) => {
      const rows = (table ? source.table(table) : [{}]).filter((row) => isTrue(where(source, row)));
      return (isAggregate ? [{}] : rows.slice(0, limit)).map((row) => {
        const result: Record<string, Value> = {};
        columns.forEach((column, at) => result[names[at]!] = column(source, row, rows));
        return result;
      });
    };
  }

  #expression(level = 0): Expression {
    if (level === operators.length) return this.#predicate(this.#operand());
    let result = this.#expression(level + 1);
    for (;;) {
      const apply = Object.entries(operators[level]!).find(([name]) => this.#take(name))?.[1];
      if (apply === undefined) return result;
      const left = result;
      const right = this.#expression(level + 1);
      result = (...scope) => Number(apply(left(...scope), right(...scope)));
    }
  }

  #predicate(operand: Expression): Expression {
    this.#take("is");
    const isNegated = this.#take("not");
    const test = (holds: (value: Value) => boolean): Expression => (...scope) =>
      Number(holds(operand(...scope)) !== isNegated);
    if (this.#take("null")) return test((value) => value === null);
    if (this.#take("in (")) {
      const values = new Set(this.#closed(this.#list(() => folded(unquoted(this.#next())))));
      return test((value) => values.has(folded(value)));
    }
    if (!this.#take("like")) return operand;
    const pattern = likePattern(
      unquoted(this.#next()),
      this.#take("escape") ? unquoted(this.#next()) : "\\",
    );
    return test((value) => pattern.test(String(value)));
  }

  #operand(): Expression {
    const exists = this.#take("exists");
    if (this.#take("( select")) {
      const query = this.#closed(this.#union());
      if (exists) return (source) => Number(query(source).length > 0);
      return (source) => Object.values(query(source)[0] ?? {})[0] ?? null;
    }
    if (this.#take("(")) return this.#closed(this.#expression());
    if (this.#take("null")) return () => null;
    if (/^['\d*]/.test(this.#tokens[this.#at] ?? "")) {
      const literal = unquoted(this.#next());
      return () => literal;
    }
    const isVariable = this.#take("@ @");
    const name = this.#path().at(-1)!;
    if (isVariable) return (source) => source.variable(name);
    if (this.#take("(")) return this.#call(name);
    return (_, row) => name in row ? row[name]! : unsupported(`the column ${name}`);
  }

  #call(name: string): Expression {
    const args = this.#take(")") ? [] : this.#closed(this.#list(() => this.#expression()));
    const aggregate = aggregates[name];
    if (aggregate === undefined) {
      const apply = functions[name] ?? (() => unsupported(`${name}()`));
      return (...scope) => apply(args.map((arg) => arg(...scope)), scope[0]) ?? null;
    }
    this.#hasAggregate = true;
    return (source, _, rows = []) => aggregate(rows.flatMap((row) => args[0]!(source, row) ?? []));
  }

  #path(): readonly string[] {
    return this.#list(() => folded(unquoted(this.#next())), ".");
  }

  #list<T>(read: () => T, separator = ","): T[] {
    const items = [read()];
    while (this.#take(separator)) items.push(read());
    return items;
  }

  #closed<T>(content: T): T {
    this.#expect(")");
    return content;
  }

  #expect(token: string): void {
    if (!this.#take(token)) unsupported(this.#next());
  }

  /** Skips these tokens if they come next. */
  #take(tokens: string): boolean {
    const wanted = tokens.split(" ");
    const found = wanted.every((token, at) => this.#tokens[this.#at + at]?.toLowerCase() === token);
    if (found) this.#at += wanted.length;
    return found;
  }

  #next(): string {
    return this.#tokens[this.#at++] ?? unsupported("an incomplete statement");
  }
}

export function unquoted(token: string): string {
  return token.replace(/^(['"`])(.*)\1$/s, "$2");
}

function likePattern(text: string, escape: string): RegExp {
  const parts = text.match(new RegExp(`${RegExp.escape(escape)}?.`, "g")) ?? [];
  const source = parts.map((part) => ({ "%": ".*", _: "." })[part] ?? RegExp.escape(part.at(-1)!));
  return new RegExp(`^${source.join("")}$`, "i");
}
