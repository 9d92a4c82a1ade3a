/** This build's release version, from package.json. */
import { readFileSync } from 'node:fs';

const moduleUrl = import.meta.url;
/** Relative to the CLI bundle, the source tree and the compiled library. */
const CANDIDATES = ['../../', '../../../', '../../../../'].map((root) => `${root}package.json`);

function readRelease(): string {
  for (const candidate of CANDIDATES) {
    try {
      const text = readFileSync(new URL(candidate, moduleUrl), 'utf8');
      const { name, version } = JSON.parse(text) as { name?: string; version?: string };
      if (name === 'rkv' && version !== undefined) return version;
    } catch {
      // Try the next candidate.
    }
  }
  return 'unknown';
}

export const RELEASE = readRelease();
