/** What an operator should do, as data. The keys appear in JSON output, through `toReleased`. */
export interface Advice {
  readonly node: string;
  /** The name of the reason or health warning. */
  readonly name: string;
  readonly message: string;
  /** The command that the message recommends, if there is one. */
  readonly fix?: string;
  /** The statements that it recommends instead, separated by semicolons. */
  readonly sql?: string;
  /** The member on which to run either, if that is not `node`. */
  readonly on?: string;
}

export type Remedy = Omit<Advice, "node" | "name">;

/** "what: command". */
export function remedy(what: string, fix: string): Remedy {
  return { message: `${what}: ${fix}`, fix };
}
