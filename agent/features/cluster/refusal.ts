/** An operation on the cluster that cannot be done now. Commands and the HTTP API report it to the operator. */
export class Refusal extends Error {
  override readonly name = "Refusal";
  /** What to do about it, beginning in lower case. */
  readonly next: string;
  /** One line for each node or reason. */
  readonly details: readonly string[];

  constructor(
    message: string,
    options: { readonly next: string; readonly details?: readonly string[] },
  ) {
    super(message);
    this.next = options.next;
    this.details = options.details ?? [];
  }
}
