/** Formats values for messages and command lines. */

/** The message of any thrown value. An AggregateError without one yields those of its errors. */
export function messageOf(error: unknown): string {
  if (error instanceof AggregateError && error.message === "") {
    return [...new Set(error.errors.map(messageOf))].join(", ");
  }
  return error instanceof Error ? error.message : String(error);
}

/** "1 file", "2 files". */
export function plural(count: number | bigint, singular: string, many = `${singular}s`): string {
  return `${count} ${Number(count) === 1 ? singular : many}`;
}

/** Formats an address for messages as `host:port`, with an IPv6 host in brackets. */
export function formatAddress(host: string, port: number): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/** Quotes one argument for a POSIX shell, unless it is plain. */
export function quoteShell(argument: string): string {
  return /^[\w/.,:=@-]+$/.test(argument) ? argument : `'${argument.replaceAll("'", "'\\''")}'`;
}

/** Splits a list whose items are separated by commas, semicolons or spaces. */
export function splitList(text: string): readonly string[] {
  return text.split(/[\s,;]+/).filter(Boolean);
}

/** The first `length` characters, and "..." if there are more. */
export function truncate(text: string, length: number): string {
  return text.length > length ? `${text.slice(0, length)}...` : text;
}
