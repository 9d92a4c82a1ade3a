import { distance as editDistance } from 'fastest-levenshtein';
import { minBy } from '../common/ranking.js';

/** Returns a "did you mean" suffix for an error message, or '' if no known name is similar. */
export function didYouMean(text: string, known: readonly string[]): string {
  const suggestion = nearestName(text, known);
  return suggestion === null ? '' : `; did you mean '${suggestion}'?`;
}

/** Returns the known name with the smallest edit distance to `text`, or null if none is close. */
export function nearestName(text: string, known: readonly string[]): string | null {
  const distance = (name: string) => editDistance(text.toLowerCase(), name.toLowerCase());
  const best = minBy(known, (name) => [distance(name)]);
  const maxDistance = Math.max(2, Math.floor(text.length / 3));
  return best !== undefined && distance(best) <= maxDistance ? best : null;
}
