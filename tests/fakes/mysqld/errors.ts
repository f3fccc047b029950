/** The two ways in which a statement fails on the fake server. */

/** An error that MySQL would return, with the fields of the driver's errors. */
export class ServerError extends Error {
  readonly sqlState = "HY000";

  constructor(readonly errno: number, message: string) {
    super(message);
  }
}

/** The fake does not know what MySQL would do. This fails the test, even if the agent ignores it. */
export function unsupported(what: string): never {
  throw new RangeError(`The fake server does not support ${what}`);
}
