/** The client session of a transaction. Pure. */

/** The thread ID that the binary log has for a transaction. Only one server's IDs can be compared. */
export interface Session {
  readonly id: number;
  /** The UUID of the server, or its beginning. Empty for any server. */
  readonly server: string;
}

/** A replica does not log the original session, so all that it has applied counts as this one. */
export const unknownSession = 0;
const serverCharacters = 8;
/** A printed command names at most this many. */
export const sessionsMax = 32;

/** As it is typed after --session. */
export function formatSession({ id, server }: Session): string {
  return server === "" ? `${id}` : `${id}@${server}`;
}

/** Null unless the text is ID or ID@UUID, of which the first eight characters suffice. */
export function parseSession(text: string): Session | null {
  const found = /^(\d{1,10})(?:@([\da-f]{8}[\da-f-]{0,28}))?$/.exec(text.toLowerCase());
  return found && { id: Number(found[1]), server: found[2] ?? "" };
}

export function sessionKey(thread: number, source: string): string {
  return `${thread}@${source.slice(0, serverCharacters)}`;
}

export function isSession({ id, server }: Session, source: string, thread: number | null): boolean {
  return id === thread && source.startsWith(server);
}
