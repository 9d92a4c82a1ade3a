import { distance as editDistance } from 'fastest-levenshtein';

/** Returns a "did you mean" suffix for an error message, or '' if no known name is similar. */
export function didYouMean(text: string, known: readonly string[]): string {
  const suggestion = nearestName(text, known);
  return suggestion === null ? '' : `; did you mean '${suggestion}'?`;
}

/** Returns the known name with the smallest edit distance to `text`, or null if none is close. */
export function nearestName(text: string, known: readonly string[]): string | null {
  let best: string | null = null;
  let bestDistance = Math.max(2, Math.floor(text.length / 3)) + 1;
  for (const name of known) {
    const distance = editDistance(text.toLowerCase(), name.toLowerCase());
    if (distance < bestDistance) {
      best = name;
      bestDistance = distance;
    }
  }
  return best;
}
