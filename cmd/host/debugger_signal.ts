/** Keeps SIGUSR1 from opening the runtime's debugger port, which has no login. */

const sigusr1 = 10;

/**
 * The runtime has no option for this, and calls all listeners of a signal from one handler, which it
 * installs only once. That handler is replaced with a function that does nothing. SIG_IGN would be
 * inherited by mysqld and by hooks.
 */
export function ignoreDebuggerSignal(): void {
  if (Deno.build.os !== "linux") return;
  Deno.addSignalListener("SIGUSR1", () => {});
  const { symbols } = Deno.dlopen("libc.so.6", {
    signal: { parameters: ["i32", "pointer"], result: "pointer" },
    getpid: { type: "pointer" },
  });
  symbols.signal(sigusr1, symbols.getpid);
}
