/**
 * Has the kernel tell of the death of a server, so that nobody wakes fifty times a second to ask.
 *
 * The end of a process is told only when its memory is given back, which takes a large server seconds. The last of
 * its threads does that, and all others end at once: so two threads are watched. See PIDFD_THREAD in pidfd_open(2),
 * which came with Linux 6.9.
 */
import { pause } from "../../lib/time_left.ts";

/** The same number on all processors; older C libraries have no function for it. */
const pidfdOpen = 434n;
const pidfdThread = 0x80n;
const pollIn = 1;
const forEver = -1;
/** A server that has only just begun has no threads yet. */
const askAgainMs = 10_000;
/** The other threads need a processor to end too: the news is repeated for a moment. */
const repeatsMs = [1, 2, 4, 8, 15, 20, 20, 20, 20];

const functions = {
  syscall: { parameters: ["i64", "i64", "i64"], result: "i32" },
  poll: { parameters: ["buffer", "usize", "i32"], result: "i32", nonblocking: true },
  close: { parameters: ["i32"], result: "i32" },
} as const;

type Library = Deno.DynamicLibrary<typeof functions>;

/** Watches one process at a time. */
export class DeathNotice {
  #watched: number | null = null;
  #askAgainAt = -Infinity;

  /**
   * True where `mayBeDead` will be called as soon as the process dies. Threads also end for other
   * reasons, so the caller looks for itself, and asks again.
   */
  covers(pid: number, mayBeDead: () => void): boolean {
    if (this.#watched !== null) return this.#watched === pid;
    if (performance.now() < this.#askAgainAt) return false;
    const threads = WatchedThreads.open(pid);
    if (threads === null) {
      this.#askAgainAt = performance.now() + askAgainMs;
      return false;
    }
    this.#watched = pid;
    void this.#wait(threads, mayBeDead);
    return true;
  }

  async #wait(threads: WatchedThreads, mayBeDead: () => void): Promise<void> {
    await threads.oneEnds();
    for (const ms of repeatsMs) {
      mayBeDead();
      await pause(ms);
    }
    this.#watched = null;
  }
}

/** The two oldest threads but for the main one, whose end is told with that of the process. */
class WatchedThreads {
  readonly #library: Library;
  readonly #handles: readonly number[];

  private constructor(ids: readonly number[]) {
    this.#library = Deno.dlopen("libc.so.6", functions);
    const { syscall } = this.#library.symbols;
    this.#handles = ids.map((id) => syscall(pidfdOpen, BigInt(id), pidfdThread))
      .filter((handle) => handle >= 0);
  }

  /** Null where this kernel cannot watch them. */
  static open(pid: number): WatchedThreads | null {
    try {
      const ids = [...Deno.readDirSync(`/proc/${pid}/task`)].map(({ name }) => Number(name));
      const threads = new WatchedThreads(ids.filter((id) => id !== pid).slice(0, 2));
      if (threads.#handles.length === 2) return threads;
      threads.#close();
    } catch {
      // The process is gone, or this program may not call the C library.
    }
    return null;
  }

  /** Also ends where a signal interrupts the wait. Nothing is watched afterwards. */
  async oneEnds(): Promise<void> {
    // `struct pollfd`: a handle of 32 bits, then twice 16 for what is asked and what is answered.
    const asked = new Int32Array(this.#handles.flatMap((handle) => [handle, pollIn]));
    await this.#library.symbols.poll(asked, BigInt(this.#handles.length), forEver);
    this.#close();
  }

  #close(): void {
    for (const handle of this.#handles) this.#library.symbols.close(handle);
    this.#library.close();
  }
}
