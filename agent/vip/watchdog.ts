/**
 * What becomes of the virtual address when this agent is killed or frozen: a shell beside it hears of each
 * renewal, and gives the address up when it hears nothing more. The kernel would do that too, moments
 * later, but without a word to the clients, who would wait for their answers for ever.
 */
import type { VipConfig } from "../config/config_shape.ts";
import { type Place, refuseCommand, resetCommand } from "./client_reset_commands.ts";
import { placed, removeCommand } from "./vip_commands.ts";

/** The kernel removes an address on time or late, and never early. */
const beforeMs = 100;
const over = "over";
const wait = `while read -r -t "$1" word; do [ "$word" = ${over} ] && exit; done`;
const refuse = `printf %s "$2" | nft -f -`;

/** One for each agent. Where there is no bash, the kernel's lease has to do. */
export class VipWatchdog {
  readonly #vip: VipConfig;
  /** Heard by the shell; null while there is none. */
  #words: WritableStreamDefaultWriter<Uint8Array> | null = null;
  #carriedOut = false;

  constructor(vip: VipConfig) {
    this.#vip = vip;
  }

  /**
   * The address was added, or its lease lengthened. True where the will was carried out since the last
   * time, as the agent was late: clients may still be refused.
   */
  renew(place: Place): boolean {
    const late = this.#carriedOut;
    this.#carriedOut = false;
    this.#words ??= this.#write(place);
    void this.#say("renewed");
    return late;
  }

  /** The agent has seen to the address itself, or its next run will. */
  async revoke(): Promise<void> {
    const said = this.#say(over);
    this.#words = null;
    await said;
  }

  /** Null where there is no bash. */
  #write(place: Place): WritableStreamDefaultWriter<Uint8Array> | null {
    const vip = this.#vip;
    const { stdin: refusal = "" } = refuseCommand(place);
    // No word of theirs means anything to a shell: the configuration takes no such names.
    const rest = [resetCommand(place), removeCommand(placed(vip))].map((words) => words.join(" "));
    const script = [wait, refuse, ...rest].join("; ");
    const seconds = String((vip.leaseMs - beforeMs) / 1_000);
    const args = ["-c", script, "xenon-last-will", seconds, refusal];
    const streams = { stdin: "piped", stdout: "null", stderr: "null" } as const;
    try {
      const shell = new Deno.Command("bash", { args, ...streams }).spawn();
      shell.unref();
      const words = shell.stdin.getWriter();
      void shell.status.then(() => {
        if (this.#words !== words) return;
        this.#carriedOut = true;
        this.#words = null;
      });
      return words;
    } catch {
      return null;
    }
  }

  async #say(word: string): Promise<void> {
    // Nobody reads it where the shell has ended.
    await this.#words?.write(new TextEncoder().encode(`${word}\n`)).catch(() => {});
  }
}
