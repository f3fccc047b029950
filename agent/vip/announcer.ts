/**
 * What the neighbours of a virtual address are told: where it is now. Useful but never needed, so a
 * program that is missing costs a warning, not the address.
 */
import { describeResult, type ProcessResult, type run, succeeded } from "../../lib/process.ts";
import type { VipConfig } from "../config/config_shape.ts";
import type { Clock, Log } from "../ports.ts";
import { nextAnnouncementMs } from "./vip.ts";
import { announceCommands, type Command, fixFor, helperCommands } from "./vip_commands.ts";

export interface VipAnnouncerOptions {
  readonly vip: VipConfig;
  readonly clock: Clock;
  readonly log: Log;
  readonly runCommand: typeof run;
}

/** Announcements are sent at once, but arping(8) then listens for a second. */
const announceMs = 2_000;
const announcementsMax = 8;
const helperMs = 1_000;

/** One for each virtual address. */
export class VipAnnouncer {
  readonly #options: VipAnnouncerOptions;
  readonly #warned = new Set<string>();
  #announcing = 0;
  #cancel: () => void = () => {};

  constructor(options: VipAnnouncerOptions) {
    this.#options = options;
  }

  /** Better said at the start than in a failover: which program is missing. */
  async check(): Promise<void> {
    const { vip, runCommand } = this.#options;
    for (const result of await missingHelpers(vip, runCommand)) this.#warnOnce(result);
  }

  /** Tells them now and again by the schedule, while `holds` is true. Nobody waits for it. */
  announceWhile(holds: () => boolean): void {
    this.stop();
    this.#announce(0, holds);
  }

  stop(): void {
    this.#cancel();
  }

  #announce(count: number, holds: () => boolean): void {
    if (!holds()) return;
    for (const command of announceCommands(this.#options.vip)) this.#announceOnce(command, holds);
    const next = () => this.#announce(count + 1, holds);
    this.#cancel = this.#options.clock.after(nextAnnouncementMs(count), next);
  }

  async #announceOnce(command: Command, holds: () => boolean): Promise<void> {
    if (this.#announcing >= announcementsMax) return;
    this.#announcing++;
    const result = await this.#options.runCommand(command, { deadlineMs: announceMs, termMs: 0 });
    this.#announcing--;
    // Without its address, arping has nothing to announce: it was dropped meanwhile.
    if (!succeeded(result) && holds()) this.#warnOnce(result);
  }

  /** Said once for each program, not with every announcement. */
  #warnOnce(result: ProcessResult): void {
    const program = result.command[0] ?? "";
    if (this.#warned.has(program)) return;
    this.#warned.add(program);
    const { address, interface: name } = this.#options.vip;
    const sentence = `Cannot announce the virtual address ${address} on "${name}" as ` +
      whyFailed(result);
    this.#options.log.write("warning", sentence, {});
  }
}

/** Programs that are not there, or are others of the same name. */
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

/** How a command failed, and what an operator can do about it where that is known. */
export function whyFailed(result: ProcessResult): string {
  // The last words of `ip -batch` only count its lines; the reason stands before them.
  const stderrTail = result.stderrTail.replaceAll(/^Command failed -:\d+$/gm, "");
  const said = describeResult({ ...result, stderrTail });
  const fix = fixOf(result);
  return fix === null ? said : `${said}; ${fix}`;
}

/** What an operator can do about a failed command; null when its own words say enough. */
export function fixOf(result: ProcessResult): string | null {
  const started = result.ended.how !== "notStarted";
  return fixFor(result.command, { started, output: result.stderrTail });
}
