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

/** Levenshtein's distance, one row at a time. */
function editDistance(a: string, b: string): number {
  let spec = Array.from({ length: b.length + 1 }, (_, column) => column);
  for (let i = 1; i <= a.length; i += 1) {
    const next = [i];
    for (let j = 1; j <= b.length; j += 1) {
      const swap = (spec[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      next.push(Math.min(swap, (spec[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    spec = next;
  }
  return spec[b.length] ?? 0;
}
