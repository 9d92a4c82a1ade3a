/** The modules of Redis 8 that rkv does not implement. */

/** What each module provides, by the prefix of its commands. */
export const UNSUPPORTED_MODULES: ReadonlyMap<string, string> = new Map([
  ['ft.', 'search indexes'],
  ['bf.', 'Bloom filters'],
  ['cf.', 'cuckoo filters'],
  ['cms.', 'count-min sketches'],
  ['topk.', 'top-k sketches'],
  ['tdigest.', 't-digests'],
  ['ts.', 'time series'],
]);

/**
 * Returns the error message for a command of such a module, or null for any other name. It starts like
 * Redis's for an unknown command, which is how clients detect that a module is absent.
 */
export function unsupportedCommandText(name: string): string | null {
  const feature = UNSUPPORTED_MODULES.get(name.slice(0, name.indexOf('.') + 1).toLowerCase());
  return feature ? `unknown command '${name}': ${feature} are unsupported in rkv` : null;
}
