import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { listFiles, ROOT, repositoryPath } from '../../scripts/lib/paths.js';
import * as list from '../../src/api/cluster-versions.js';

/** A constant that is named like a gate, or a comparison of the cluster version with a number. */
const GATE = /_CLUSTER_VERSION = |(clusterVersion(\(\))?|cluster\.version) ([<>]=?|[=!]==) \d/;

it('has only gates that are closed at the lowest version and open at the highest', () => {
  const { INITIAL_CLUSTER_VERSION, SUPPORTED_VERSIONS, ...gates } = list;
  for (const [name, version] of Object.entries<number>(gates)) {
    expect(version, name).toBeGreaterThan(SUPPORTED_VERSIONS.min);
    expect(version, name).toBeLessThanOrEqual(SUPPORTED_VERSIONS.max);
  }
});

it('is the only file that defines gates', () => {
  const files = ['src', 'commands']
    .flatMap((dir) => listFiles(join(ROOT, dir)))
    .filter((file) => file.endsWith('.ts') && GATE.test(readFileSync(file, 'utf8')));
  expect(files.map(repositoryPath)).toEqual(['src/api/cluster-versions.ts']);
});
