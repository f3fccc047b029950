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

/** Has no effect without CAP_IPC_LOCK or a sufficient RLIMIT_MEMLOCK. Child processes inherit no lock. */
export function lockProgram(): void {
  try {
    const library = Deno.dlopen("libc.so.6", {
      mlock: { parameters: ["usize", "usize"], result: "i32" },
    });
    for (const [, from, to] of Deno.readTextFileSync("/proc/self/maps").matchAll(fileMapping)) {
      const start = BigInt(`0x${from}`);
      library.symbols.mlock(start, BigInt(`0x${to}`) - start);
    }
    library.close();
  } catch {
    // There is no /proc or no glibc, and the agent works without the lock.
  }
}
