/** A fake clock for one process; see faketime(1). */

/**
 * libfaketime shares a semaphore between a process and its children. If one of them exits while one
 * of its threads holds the semaphore, all others block. Without a writable /dev/shm it creates none.
 */
const withoutSharedMemory = 'mount -t tmpfs -o ro tmpfs /dev/shm && exec "$@"';

/** A command prefix that makes the command read its wall clock offset from a file. */
export function withFakeClock(library: string, file: string): readonly string[] {
  return [
    ...["unshare", "--mount", "sh", "-c", withoutSharedMemory, "sh", "env"],
    `LD_PRELOAD=${library}`,
    `FAKETIME_TIMESTAMP_FILE=${file}`,
    "FAKETIME_CACHE_DURATION=1",
    "FAKETIME_DONT_RESET=1",
    // Only the wall clock jumps on a real host.
    "DONT_FAKE_MONOTONIC=1",
  ];
}
