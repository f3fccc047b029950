/** Corrections for misspelled names. */
import { distance } from "fastest-levenshtein";

/** Null if no known name is close enough for a typo. */
export function nearestName(word: string, known: readonly string[]): string | null {
  let best: string | null = null;
  let bestDistance = Math.max(2, Math.ceil(word.length / 4)) + 1;
  for (const name of known) {
    const edits = distance(normalized(word), normalized(name));
    if (edits < bestDistance) {
      best = name;
      bestDistance = edits;
    }
  }
  return best;
}

/** Configuration keys have dashes, and MySQL's variables underscores. */
function normalized(name: string): string {
  return name.toLowerCase().replaceAll("_", "-");
}
