/** Limits of a configuration in either format, within which parsing fits the heap and the stack. */

const charactersMax = 256 * 1024;

export const depthMax = 32;

export const tooDeep = `File is nested more than ${depthMax} levels deep`;

/** Null if the text is short enough. */
export function whyTooLong({ length }: string): string | null {
  return length > charactersMax
    ? `File has ${length} characters; the maximum is ${charactersMax}`
    : null;
}

export function isTooDeep(value: unknown, depth = 1): boolean {
  if (typeof value !== "object" || value === null) return false;
  return depth > depthMax || Object.values(value).some((inner) => isTooDeep(inner, depth + 1));
}
