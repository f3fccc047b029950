/** The programs that can capture stack traces, least intrusive first. */

export interface StackProgram {
  readonly name: string;
  /** The Debian package that provides it, if any. */
  readonly package: string | null;
  readonly command: (pid: number) => readonly string[];
}

/** quickstack, which radondb/xenon uses, comes first. */
export const stackPrograms: readonly StackProgram[] = [
  {
    name: "quickstack",
    package: null,
    command: (pid) => ["quickstack", "-s", "-k", "10", "-p", String(pid)],
  },
  {
    name: "eu-stack",
    package: "elfutils",
    command: (pid) => ["eu-stack", "-p", String(pid)],
  },
  {
    name: "gdb",
    package: "gdb",
    command: (pid) => ["gdb", "-nx", "-batch", "-p", String(pid), "-ex", "thread apply all bt"],
  },
];

/** Stack traces and the program that captured them. */
export interface Stacks {
  readonly program: string;
  readonly pid: number;
  readonly text: string;
}
