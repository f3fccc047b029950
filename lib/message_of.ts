/** What an error says, whatever was thrown. One that stands for several others may say nothing itself. */
export function messageOf(error: unknown): string {
  if (error instanceof AggregateError && error.message === "") {
    return [...new Set(error.errors.map(messageOf))].join(", ");
  }
  return error instanceof Error ? error.message : String(error);
}
