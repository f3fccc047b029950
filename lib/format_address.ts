/** How the address of a server is written in messages. */

/** As `host:port`; an IPv6 host in brackets. */
export function formatAddress(host: string, port: number): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}
