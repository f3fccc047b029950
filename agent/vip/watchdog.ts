/**
 * Removes the virtual IP if the agent is killed or frozen. A shell process is notified of each
 * renewal; when the notifications stop, it resets the clients and removes the address. The kernel
 * would remove it moments later, but without resets, so clients would wait forever.
 */
import type { VipConfig } from "../config/config_shape.ts";
import { type Place, refuseCommand, resetCommand } from "./client_reset_commands.ts";
import { placed, removeCommand } from "./vip_commands.ts";

/**
 * The watchdog fires this long before the lease ends. The kernel never removes an address early.
 */
const beforeMs = 100;
const over = "over";
const wait = `while read -r -t "$1" word; do [ "$word" = ${over} ] && exit; done`;
const refuse = `printf %s "$2" | nft -f -`;

/** Without bash, only the kernel's lease applies. */
export class VipWatchdog {
  readonly #vip: VipConfig;
  /** The shell's standard input; null while no shell is running. */
  #stdin: WritableStreamDefaultWriter<Uint8Array> | null = null;
  #fired = false;

  constructor(vip: VipConfig) {
    this.#vip = vip;
  }

  /**
   * Reports a renewal. Returns true if the watchdog has fired since the last call, in which case
   * clients may still be rejected.
   */
  renew(place: Place): boolean {
    const late = this.#fired;
    this.#fired = false;
    this.#stdin ??= this.#spawn(place);
    void this.#send("renewed");
    return late;
  }

  /** Stops the shell: this agent, or its next process, takes care of the address. */
  async revoke(): Promise<void> {
    const sent = this.#send(over);
    this.#stdin = null;
    await sent;
  }

  /** Starts the shell. Null if bash is missing. */
  #spawn(place: Place): WritableStreamDefaultWriter<Uint8Array> | null {
    const vip = this.#vip;
    const { stdin: refusal = "" } = refuseCommand(place);
    // These arguments need no quoting: the configuration rejects shell metacharacters.
    const rest = [resetCommand(place), removeCommand(placed(vip))].map((words) => words.join(" "));
    const script = [wait, refuse, ...rest].join("; ");
    const seconds = String((vip.leaseMs - beforeMs) / 1_000);
    const args = ["-c", script, "xenon-vip-watchdog", seconds, refusal];
    const streams = { stdin: "piped", stdout: "null", stderr: "null" } as const;
    try {
      const shell = new Deno.Command("bash", { args, ...streams }).spawn();
      shell.unref();
      const words = shell.stdin.getWriter();
      void shell.status.then(() => {
        if (this.#stdin !== words) return;
        this.#fired = true;
        this.#stdin = null;
      });
      return words;
    } catch {
      return null;
    }
  }

  async #send(word: string): Promise<void> {
    // The write fails if the shell has exited.
    await this.#stdin?.write(new TextEncoder().encode(`${word}\n`)).catch(() => {});
  }
}
