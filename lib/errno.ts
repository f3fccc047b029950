/** Classifies the errors of system calls. */

/** Linux has these numbers on all supported CPUs. */
const numbers = {
  EPERM: 1,
  ENOENT: 2,
  ESRCH: 3,
  ENOMEM: 12,
  EACCES: 13,
  ENOTDIR: 20,
  EISDIR: 21,
  EINVAL: 22,
  ENFILE: 23,
  EMFILE: 24,
  ENOSPC: 28,
  ELOOP: 40,
  ENOBUFS: 105,
  EDQUOT: 122,
};

function hasErrno(error: unknown, ...names: readonly (keyof typeof numbers)[]): boolean {
  const { code, message = "" } = error as { readonly code?: string; readonly message?: string };
  // Some calls of the runtime report only the number.
  const errno = Number(/\(os error (\d+)\)/.exec(message)?.[1]);
  return names.some((name) => name === code || numbers[name] === errno);
}

/** Whether this process or host lacks file descriptors or memory. That shows nothing about anything else. */
export function isExhaustion(error: unknown): boolean {
  return hasErrno(error, "EMFILE", "ENFILE", "ENOMEM", "ENOBUFS");
}

export function isOutOfSpace(error: unknown): boolean {
  return hasErrno(error, "ENOSPC", "EDQUOT");
}

/** Whether a path is missing or closed to this user. Other errors, such as EIO, show nothing about it. */
export function isInaccessible(error: unknown): boolean {
  return hasErrno(error, "ENOENT", "ESRCH", "ENOTDIR", "EISDIR", "ELOOP") ||
    hasErrno(error, "EACCES", "EPERM", "EINVAL");
}
