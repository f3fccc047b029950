/** What an operator should do, as data. */
import type { Precondition } from "../../schemas/status.ts";
import type { AdvisedCommand } from "../registry/commands.ts";

export interface Advice {
  readonly node: string;
  /** The name of the reason or health warning. */
  readonly name: string;
  readonly message: string;
  /** The command that the message recommends, if there is one. */
  readonly fix?: string;
  /** The precondition of `fix`. */
  readonly needs?: Precondition | null;
  /** The message without `fix`, if it ends with that. */
  readonly instruction?: string;
  /** The statements that it recommends instead, separated by semicolons. */
  readonly sql?: string;
  /** The member on which to run either, if that is not `node`. */
  readonly on?: string;
}

export type Remedy = Omit<Advice, "node" | "name">;

/** "instruction: command". A command without a precondition may be given as its line. */
export function remedy(instruction: string, command: AdvisedCommand | string): Remedy {
  const { line, needs } = typeof command === "string" ? { line: command } : command;
  return { message: `${instruction}: ${line}`, fix: line, instruction, ...needs && { needs } };
}

/** The keys that appear in JSON output, through `toReleased`. */
export function adviceJson({ needs: _, instruction: __, ...advice }: Advice): Advice {
  return advice;
}
