/** The modules of Redis 8 that rkv does not implement. */

/** What each module provides, by the prefix of its commands. */
export const UNSUPPORTED_MODULES: ReadonlyMap<string, string> = new Map([
  ['bf.', 'Bloom filters'],
  ['cf.', 'cuckoo filters'],
  ['cms.', 'count-min sketches'],
  ['topk.', 'top-k sketches'],
  ['tdigest.', 't-digests'],
  ['ts.', 'time series'],
]);

/**
 * Returns the error message for an unknown command of a module, or null for any other name. For the modules
 * above, it starts like Redis's for an unknown command, which is how clients detect that a module is absent.
 */
export function unsupportedCommandText(name: string): string | null {
  // Some clients take "unknown command" to mean that there is no search at all.
  if (name.toLowerCase().startsWith('ft.'))
    return `'${name}' is unsupported in rkv, whose search commands are FT.CREATE, FT.SEARCH, FT.INFO, FT._LIST and FT.DROPINDEX`;
  const feature = UNSUPPORTED_MODULES.get(name.slice(0, name.indexOf('.') + 1).toLowerCase());
  return feature ? `unknown command '${name}': ${feature} are unsupported in rkv` : null;
}
