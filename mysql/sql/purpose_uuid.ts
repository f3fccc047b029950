/** Where the version digit of a UUID stands. */
const versionAt = 14;

/**
 * The UUID under which a server commits empty transactions that are no term markers: its own, with the high
 * bit of the version digit turned over. Numbers of the own UUID are given out by the server meanwhile.
 */
export function purposeUuid(serverUuid: string): string {
  const digit = Number.parseInt(serverUuid.charAt(versionAt), 16) ^ 8;
  return serverUuid.slice(0, versionAt) + digit.toString(16) + serverUuid.slice(versionAt + 1);
}
