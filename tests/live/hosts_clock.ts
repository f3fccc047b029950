/** A fake clock for one process; see faketime(1). */

/** Environment variables that make a process read its wall clock offset from a file. */
export function clockVariables(library: string, file: string): Readonly<Record<string, string>> {
  return {
    LD_PRELOAD: library,
    FAKETIME_TIMESTAMP_FILE: file,
    FAKETIME_CACHE_DURATION: "1",
    FAKETIME_DONT_RESET: "1",
    // Only the wall clock jumps on a real host.
    DONT_FAKE_MONOTONIC: "1",
  };
}
