/**
 * Announces the virtual IP's new location with gratuitous ARP or neighbor advertisements: first from
 * this process, and then with programs, which may have privileges that the agent lacks. Nothing waits
 * for a program, and a missing one causes only a warning.
 */
import {
  describeResult,
  type ProcessResult,
  type run,
  succeeded,
} from "../../../../lib/process.ts";
import type { VipConfig } from "../../../config/config_shape.ts";
import { describeAddress, nextAnnouncementMs } from "./vip.ts";
import { announceCommands, type Command, fixFor, helperCommands } from "./vip_commands.ts";
import { sendAnnouncement } from "./announcements.ts";
import type { Context } from "../../context.ts";

export interface VipAnnouncerOptions extends Pick<Context, "clock" | "log"> {
  readonly vip: VipConfig;
  readonly runCommand: typeof run;
  /** Replaced in tests. */
  readonly sendAnnouncement?: typeof sendAnnouncement;
}

/** arping(8) listens for this long after it has sent its packet. */
const listenMs = 1_000;
const announceMs = 2_000;
const announcementsMax = 8;
const helperMs = 1_000;

export class VipAnnouncer {
  readonly #options: VipAnnouncerOptions;
  readonly #warned = new Set<string>();
  #announcing = 0;
  #cancel: () => void = () => {};
  #first = Promise.withResolvers<number>();

  constructor(options: VipAnnouncerOptions) {
    this.#options = options;
  }

  /** Warns of missing programs at startup rather than during a failover. */
  async check(): Promise<void> {
    const { vip, runCommand } = this.#options;
    for (const result of await missingHelpers(vip, runCommand)) this.#warnOnce(result);
  }

  /** Resolves with the time of the first packet since `announceWhile`, if one is ever sent. */
  get first(): Promise<number> {
    return this.#first.promise;
  }

  /**
   * Announces now and on a schedule, while `holds` is true. With CAP_NET_RAW, the first packets have
   * left when this returns.
   */
  announceWhile(holds: () => boolean): void {
    this.stop();
    this.#first = Promise.withResolvers();
    this.#announce(0, holds);
  }

  stop(): void {
    this.#cancel();
  }

  #announce(count: number, holds: () => boolean): void {
    if (!holds()) return;
    const isSent = this.#send();
    if (isSent) this.#first.resolve(this.#options.clock.now());
    // Starting a program blocks the agent, and the waiting clients are woken only after this call.
    const commands = isSent && count === 0 ? [] : announceCommands(this.#options.vip);
    for (const command of commands) this.#announceOnce(command, holds);
    const next = () => this.#announce(count + 1, holds);
    this.#cancel = this.#options.clock.after(nextAnnouncementMs(count), next);
  }

  #send(): boolean {
    const { vip, sendAnnouncement: send = sendAnnouncement } = this.#options;
    try {
      return send(vip);
    } catch {
      // The C library cannot be loaded, which the programs do not depend on.
      return false;
    }
  }

  async #announceOnce(command: Command, holds: () => boolean): Promise<void> {
    if (this.#announcing >= announcementsMax) return;
    const { clock, runCommand } = this.#options;
    const first = this.#first;
    const startedAt = clock.now();
    this.#announcing++;
    const result = await runCommand(command, { deadlineMs: announceMs, termMs: 0 });
    this.#announcing--;
    const listened = command[0] === "arping" && clock.now() - startedAt >= listenMs;
    if (succeeded(result)) first.resolve(clock.now() - (listened ? listenMs : 0));
    // arping fails if the address was removed meanwhile, which needs no warning.
    if (!succeeded(result) && holds()) this.#warnOnce(result);
  }

  /** Warns once per program. */
  #warnOnce(result: ProcessResult): void {
    const program = result.command[0] ?? "";
    if (this.#warned.has(program)) return;
    this.#warned.add(program);
    const { vip } = this.#options;
    const message = `Cannot announce ${describeAddress(vip)} on "${vip.interface}": ` +
      whyFailed(result);
    this.#options.log.write("warning", message, {});
  }
}

/** Programs that are missing, or are a different program with the same name. */
export async function missingHelpers(
  vip: VipConfig,
  runCommand: typeof run,
): Promise<readonly ProcessResult[]> {
  const missing: ProcessResult[] = [];
  for (const command of helperCommands(vip)) {
    const result = await runCommand(command, { deadlineMs: helperMs, termMs: 0 });
    const other = command[0] === "arping" && !result.stdoutTail.includes("iputils");
    if (result.ended.how === "notStarted" || other) missing.push(result);
  }
  return missing;
}

/** Describes a failed command, with the fix if one is known. */
export function whyFailed(result: ProcessResult): string {
  // The last line from `ip -batch` only gives a line number; the reason precedes it.
  const stderrTail = result.stderrTail.replaceAll(/^Command failed -:\d+$/gm, "");
  // Without the duration, a repeated failure has the same text and is logged once.
  const description = describeResult({ ...result, stderrTail }, { timed: false });
  const fix = fixOf(result);
  return fix === null ? description : `${description}; ${fix}`;
}

/** The fix for a failed command, or null if its output is enough. */
export function fixOf(result: ProcessResult): string | null {
  const started = result.ended.how !== "notStarted";
  return fixFor(result.command, { started, output: result.stderrTail });
}
