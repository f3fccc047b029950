/** Quotes one argument for a POSIX shell, unless it is plain. */
export function quoteShell(argument: string): string {
  return /^[\w/.,:=@-]+$/.test(argument) ? argument : `'${argument.replaceAll("'", "'\\''")}'`;
}
