/** The message of any thrown value. An AggregateError without one yields those of its errors. */
export function messageOf(error: unknown): string {
  if (error instanceof AggregateError && error.message === "") {
    return [...new Set(error.errors.map(messageOf))].join(", ");
  }
  return error instanceof Error ? error.message : String(error);
}
