/**
 * The agent's side of its watcher: a shell that blocks on a pipe from the agent. When the pipe closes
 * on a primary, the shell becomes `xenon __watcher`; see watcher.ts. On any other member it exits.
 */
import { messageOf } from "../../../../lib/text.ts";
import { argumentsOf, processIds } from "../../../../mysql/server/server_process.ts";
import type { FoundConfig } from "../../../config/config.ts";
import { readHolder } from "../../../state/lock.ts";
import type { Context } from "../../context.ts";

/** The next release reads this, if an upgrade replaces the program while the agent runs. */
export interface WatcherInput {
  /** The file as the agent started with it. An invalid edit may be why no agent starts. */
  readonly found: FoundConfig;
  /** The content of the agent's lock file. */
  readonly holder: string;
}

export interface WatcherShellOptions extends Pick<Context, "config" | "clock" | "log"> {
  /** The command line that starts xenon. */
  readonly program: readonly string[];
  readonly found: FoundConfig;
}

export const inputVariable = "XENON_WATCHER";
const command = "__watcher";
const restartMs = 5_000;

/**
 * The last complete line counts. It may contain a password, so it is no argument. On a busy host, the
 * watcher needs the agent's priority to start before the election; see agent/host/priority.ts.
 */
const script = `trap '' HUP INT QUIT TERM; while read -r line; do last=$line; done; ` +
  `[ -n "$last" ] || exit 0; trap - INT QUIT TERM; ` +
  `{ echo -10 >/proc/$$/autogroup; } 2>/dev/null; export ${inputVariable}="$last"; exec "$@"`;

export class WatcherShell implements Disposable {
  readonly #options: WatcherShellOptions;
  readonly #input: string;
  #pipe: WritableStreamDefaultWriter<Uint8Array> | null = null;
  /** An agent can fail before it knows its role. */
  #mayBePrimary = true;
  #hasWarned = false;
  #cancelRestart = () => {};

  /** Takes over from the previous agent's watcher. The caller must hold the state directory's lock. */
  constructor(options: WatcherShellOptions) {
    this.#options = options;
    const { config: { raft }, found } = options;
    const input: WatcherInput = { found, holder: readHolder(raft.stateDirectory) };
    this.#input = JSON.stringify(input);
    endWatchers(raft.stateDirectory);
    if (!raft.witness) this.#start();
  }

  update(mayBePrimary: boolean): void {
    if (mayBePrimary === this.#mayBePrimary) return;
    this.#mayBePrimary = mayBePrimary;
    this.#send();
  }

  /** The pipe stays open until this process has exited. */
  [Symbol.dispose](): void {
    this.#cancelRestart();
  }

  #start(): void {
    const { config, program } = this.#options;
    try {
      const child = new Deno.Command("/bin/sh", {
        args: ["-c", script, "watcher", ...program, command, markerOf(config.raft.stateDirectory)],
        stdin: "piped",
        stdout: "null",
        stderr: "inherit",
        // In its own session, no signal to the agent's process group reaches it.
        detached: true,
      }).spawn();
      child.unref();
      this.#pipe = child.stdin.getWriter();
      this.#send();
      void child.status.then(() => this.#restart("it was killed"));
    } catch (error) {
      this.#restart(messageOf(error));
    }
  }

  #restart(reason: string): void {
    const { clock, log } = this.#options;
    this.#pipe?.close().catch(() => {});
    this.#pipe = null;
    if (!this.#hasWarned) log.write("warning", `Starting the watcher again: ${reason}`, {});
    this.#hasWarned = true;
    this.#cancelRestart = clock.after(restartMs, () => this.#start());
  }

  #send(): void {
    const line = `${this.#mayBePrimary ? this.#input : ""}\n`;
    // A write fails if the shell has ended, and its successor gets the line.
    this.#pipe?.write(new TextEncoder().encode(line)).catch(() => {});
  }
}

/** The watchers of a state directory, whether they wait or act. */
export function findWatchers(stateDirectory: string): readonly number[] {
  const words = `\0${command}\0${markerOf(stateDirectory)}\0`;
  return processIds().filter((pid) => argumentsOf(pid).join("\0").includes(words));
}

/** For a process that takes charge of the server. */
export function endWatchers(stateDirectory: string): void {
  for (const pid of findWatchers(stateDirectory)) {
    try {
      Deno.kill(pid, "SIGKILL");
    } catch {
      // It has exited, or belongs to another user. It then exits when the lock file changes.
    }
  }
}

/** A path would also match the watchers in containers. */
function markerOf(stateDirectory: string): string {
  const { dev, ino } = Deno.statSync(stateDirectory);
  return `${dev}:${ino}`;
}
