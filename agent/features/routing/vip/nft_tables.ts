/**
 * Keeps the agent's nftables tables from outlasting it.
 *
 * The kernel removes a table with `flags owner` when the process that added it exits, and only that
 * process may change it. Each table therefore has one `nft --interactive`, which exits when its input
 * is closed, also if the agent is killed. That needs Linux 5.12 and nftables 0.9.9. Otherwise the table
 * is an ordinary one, which the agent's next start removes.
 */
import { Buffer } from "node:buffer";
import { type ProcessEnd, type ProcessResult, run, valueWithin } from "../../../../lib/process.ts";
import { stopwatch } from "../../../../lib/real_clock.ts";

const declaration = /^table (inet \S+)(?: \{|$)/gm;
/** nft reports errors at once, so a line that fails confirms the line before it. */
const lastLine = "xenon_confirm";
const limits = { deadlineMs: 5_000, termMs: 0, env: { LC_ALL: "C" } } as const;

export class OwnedTables implements Disposable {
  readonly #owners = new Map<string, Owner>();

  /** Like `run`, but the table that a script for `nft -f` declares has an owner if possible. */
  readonly run: typeof run = async (command, options) => {
    const [program, verb, , ...name] = command;
    if (program !== "nft") return await run(command, options);
    const script = typeof options.stdin === "string" ? options.stdin : "";
    const [declared] = script.matchAll(declaration);
    const elapsedMs = stopwatch();
    const work = verb === "delete"
      ? this.#remove(name.join(" "))
      : declared && this.#change(declared[1]!, script);
    const isDone = work ? await valueWithin(work, options.deadlineMs) : false;
    if (isDone === false) return await run(command, options);
    const ended: ProcessEnd = isDone
      ? { how: "exit", code: 0 }
      : { how: "timeout", afterMs: options.deadlineMs, forced: false };
    const output = { stdoutTail: "", stdoutCut: false, stderrTail: "" };
    return { ...output, command, ended, durationMs: Math.round(elapsedMs()) };
  };

  [Symbol.dispose](): void {
    for (const owner of this.#owners.values()) void owner.close();
  }

  async #change(table: string, script: string): Promise<boolean> {
    let owner = this.#owners.get(table);
    if (!owner?.isOpen) this.#owners.set(table, owner = new Owner(owner?.ended));
    const line = script.replaceAll(declaration, (text, name) => {
      return `table ${name} { flags owner;${text.endsWith("{") ? "" : " }"}`;
    }).replaceAll("\n", "; ");
    if (await owner.send(line)) return true;
    await owner.close();
    return false;
  }

  /** False if the table may be an ordinary one. */
  async #remove(table: string): Promise<boolean> {
    const owner = this.#owners.get(table);
    const wasOpen = owner?.isOpen ?? false;
    await owner?.close();
    return wasOpen;
  }
}

/** One process. */
class Owner {
  readonly ended: Promise<void>;
  isOpen = true;
  readonly #input = Promise.withResolvers<WritableStreamDefaultWriter<Uint8Array> | null>();
  readonly #answers: ((succeeded: boolean) => void)[] = [];

  /** It starts after its predecessor, whose table has the same name. */
  constructor(predecessor?: Promise<void>) {
    // The ordinary command that follows a failure reports the cause.
    this.ended = this.#run(predecessor).catch(() => {}).then(() => {
      this.#input.resolve(null);
      void this.close();
      for (const answer of this.#answers.splice(0)) answer(false);
    });
  }

  /** Runs the commands of one line as a transaction. */
  send(line: string): Promise<boolean> {
    const bytes = Buffer.from(`${line}\n${lastLine}\n`);
    // The exit of the process reports a broken pipe.
    this.#input.promise.then((input) => input?.write(bytes)).catch(() => {});
    return new Promise((resolve) => this.#answers.push(resolve));
  }

  /** Resolves when the process has exited. */
  close(): Promise<void> {
    if (this.isOpen) this.#input.promise.then((input) => input?.close()).catch(() => {});
    this.isOpen = false;
    return this.ended;
  }

  async #run(predecessor?: Promise<void>): Promise<void> {
    await predecessor;
    const pipes = { stdin: "piped", stdout: "null", stderr: "piped" } as const;
    // nft would save its history in the home directory.
    const env = { LC_ALL: "C", HOME: "/dev/null" };
    const child = new Deno.Command("nft", { ...pipes, args: ["--interactive"], env }).spawn();
    this.#input.resolve(child.stdin.getWriter());
    let rest = "";
    for await (const text of child.stderr.pipeThrough(new TextDecoderStream())) {
      const replies = (rest + text).split(lastLine);
      rest = replies.pop() ?? "";
      for (const reply of replies) this.#answers.shift()?.(reply.match(/Error:/g)?.length === 1);
    }
    await child.status;
  }
}

/**
 * Removes the tables that earlier processes have left: those with which release 0.9.0 held pings, and
 * those of any address whose rules have expired. Another cluster's agent may be using the others.
 */
export async function removeLeftoverTables(runCommand = run): Promise<void> {
  const nft = (...words: string[]): Promise<ProcessResult> => runCommand(["nft", ...words], limits);
  const { stdoutTail } = await nft("list", "tables", "inet");
  for (const [name, kind] of stdoutTail.matchAll(/(?<=^table inet )xenon_(drain|moved)_\S+/gm)) {
    const listed = kind === "moved" ? await nft("list", "set", "inet", name, "gone") : null;
    if (!listed?.stdoutTail.includes("expires")) await nft("delete", "table", "inet", name);
  }
}
