/** The index of a UUID's version digit. */
const versionAt = 14;

/**
 * The UUID for a server's empty transactions other than term markers: its server_uuid with the high
 * bit of the version digit flipped. Using server_uuid itself would race with the server's own
 * numbering.
 */
export function purposeUuid(serverUuid: string): string {
  const digit = Number.parseInt(serverUuid.charAt(versionAt), 16) ^ 8;
  return serverUuid.slice(0, versionAt) + digit.toString(16) + serverUuid.slice(versionAt + 1);
}
