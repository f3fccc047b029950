/** What the receiver's last error shows, by MySQL's error numbers and texts. Anything else is unknown. */

const causes = {
  password: [1045, 1698],
  /** ER_HOST_IS_BLOCKED. */
  hostBlocked: [1129],
  /** No account matches this host, or it lacks REPLICATION SLAVE. */
  account: [1130, 1227],
  plugin: [1251, 1524, 2059],
  expired: [1820, 1862],
  locked: [3118, 3955],
  accountLimit: [1203, 1226],
  needsTls: [2061, 3159],
  tls: [2026],
  offline: [3032],
  initConnect: [1184],
  network: [1053, 1158, 1159, 1160, 1161, 2002, 2003, 2005, 2006, 2013, 2055],
  /** 13125 from MySQL 8.0. */
  packet: [1153, 2020, 13125],
  /** The event's checksum is wrong, or the disk failed. Only the replica's error log tells which. */
  relayLog: [1595, 1743, 13115, 13122],
} as const satisfies Record<string, readonly number[]>;

/** The source ends the dump with error 1236, which a replica reports as 13114 from MySQL 8.0. */
const dumpErrors = [1236, 13114];
const dumpCauses = {
  /** The replica has transactions with the source's server_uuid that the source lacks. */
  sourceBehind: /has more GTIDs than the/i,
  purged: /purged/i,
  /** The source reports a damaged length like a large event. */
  sourceLog: new RegExp(
    "bogus data|truncated in the middle|crc check|event corruption|invalid event|" +
      "exceeded max_allowed_packet|error reading|could not open log|could not find (first|next) log|" +
      "bad magic number|corrupted data",
    "i",
  ),
} as const;

/** The replica's registration, which needs REPLICATION SLAVE, quotes the source's error. */
const registrationErrors = [1597, 13120];

export type ReceiverCause = keyof typeof causes | keyof typeof dumpCauses;

export function receiverCause(errorNumber: number, message: string): ReceiverCause | null {
  if (registrationErrors.includes(errorNumber) && /access denied/i.test(message)) return "account";
  const found = dumpErrors.includes(errorNumber)
    ? Object.entries(dumpCauses).find(([, pattern]) => pattern.test(message))
    : Object.entries<readonly number[]>(causes).find(([, list]) => list.includes(errorNumber));
  return found?.[0] as ReceiverCause | undefined ?? null;
}
