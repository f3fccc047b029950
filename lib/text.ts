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

/** A terminal does not show these, or a message that is joined to one line loses them. */
const unprintable = /[\p{Cc}\p{Cf}]|[^\S ]| (?= )/u;
const escapedForPrintf = new RegExp(`${unprintable.source}|^-|[\\\\%'!]`, "gu");

/** Quotes one argument for a POSIX shell, unless it is plain. printf writes unprintable characters. */
export function quoteShell(argument: string): string {
  if (/^[\w/.,:=@-]+$/.test(argument)) return argument;
  // A command substitution would drop a final newline.
  if (!unprintable.test(argument) || argument.endsWith("\n")) {
    return `'${argument.replaceAll("'", "'\\''")}'`;
  }
  const octal = (byte: number) => `\\${byte.toString(8).padStart(3, "0")}`;
  const escape = (text: string) => Array.from(new TextEncoder().encode(text), octal).join("");
  return `"$(printf '${argument.replace(escapedForPrintf, escape)}')"`;
}

/** Splits a list whose items are separated by commas, semicolons or spaces. */
export function splitList(text: string): readonly string[] {
  return text.split(/[\s,;]+/).filter(Boolean);
}

/** The first `length` characters, and "..." if there are more. */
export function truncate(text: string, length: number): string {
  return text.length > length ? `${text.slice(0, length)}...` : text;
}
