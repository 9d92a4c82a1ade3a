/** This build's location and release version. */
import { readFileSync } from 'node:fs';

const moduleUrl = import.meta.url;
/** Paths to the package root from a bundle, the source tree or the compiled library. */
const ROOT_CANDIDATES = ['../../', '../../../'];

function findPackage(): { root: URL; version: string } {
  for (const candidate of ROOT_CANDIDATES) {
    try {
      const root = new URL(candidate, moduleUrl);
      const text = readFileSync(new URL('package.json', root), 'utf8');
      // The package is recognized by its command, because it is published under other names.
      const { bin, version } = JSON.parse(text) as { bin?: { rkv?: string }; version?: string };
      if (bin?.rkv !== undefined && version !== undefined) return { root, version };
    } catch {
      // Try the next candidate.
    }
  }
  return { root: new URL('.', moduleUrl), version: 'unknown' };
}

export const { root: PACKAGE_ROOT, version: RELEASE } = findPackage();
