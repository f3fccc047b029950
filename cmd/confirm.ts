/** The confirmation prompt of commands that make a change. */
import { CommandError } from "./exit.ts";
import type { CommandContext } from "./ports.ts";

interface Confirmation {
  readonly question: string;
  /** Whether a script, which cannot be asked, may continue without an option such as `--yes`. */
  readonly withoutTerminal: "continue" | "refuse";
  /** For a question that asks for something other than yes or no. */
  readonly accepts?: (answer: string) => boolean;
  /** Completes "Nothing was changed: ...". */
  readonly declined?: string;
  /** The next step after a refusal. */
  readonly next: string;
}

/** Throws unless the operator agrees. The end of the input counts as no. */
export async function requireConfirmation(
  { services }: CommandContext,
  confirmation: Confirmation,
): Promise<void> {
  const { question, withoutTerminal, accepts, declined, next } = confirmation;
  const { interactive, ask } = await services.openSetup();
  const message = `Nothing was changed${declined === undefined ? "" : `: ${declined}`}`;
  if (!interactive) {
    if (withoutTerminal === "continue") return;
    throw new CommandError(`${message}; cannot ask for confirmation without a terminal`, { next });
  }
  const answer = await ask(accepts ? question : `${question} (yes/no)`).catch(() => "");
  if (!(accepts?.(answer) ?? /^y(es)?$/i.test(answer))) throw new CommandError(message, { next });
}
