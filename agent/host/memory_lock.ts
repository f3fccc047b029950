/**
 * Locks the runtime and its libraries in memory. The kernel would otherwise evict their pages when
 * MySQL fills the page cache. Reading one back from a busy disk can stop the agent for longer than
 * its lease.
 */

/**
 * A readable, private mapping of a file in /proc/self/maps. The heap is not locked, because V8
 * returns parts of it with madvise, which fails on locked pages.
 */
const fileMapping = /^([0-9a-f]+)-([0-9a-f]+) r..p \S+ \S+ [1-9]/gm;

export const notLockedMessage = "The agent's program is not locked in memory, so a busy disk can " +
  'delay it: grant CAP_IPC_LOCK, or set "ulimit -l 262144"';

/**
 * False without CAP_IPC_LOCK or a sufficient RLIMIT_MEMLOCK. Missing pages are read on another
 * thread; waiting for that would delay the first fence. Child processes inherit no lock.
 */
export async function lockProgram(): Promise<boolean> {
  try {
    const library = Deno.dlopen("libc.so.6", {
      mlock: { parameters: ["usize", "usize"], result: "i32", nonblocking: true },
    });
    let complete = true;
    for (const [, from, to] of (await Deno.readTextFile("/proc/self/maps")).matchAll(fileMapping)) {
      const start = BigInt(`0x${from}`);
      if (await library.symbols.mlock(start, BigInt(`0x${to}`) - start) !== 0) complete = false;
    }
    library.close();
    return complete;
  } catch {
    // There is no /proc or no glibc.
    return false;
  }
}
