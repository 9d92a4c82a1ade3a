/**
 * Simulates the next release: a patched copy of the build that supports one more cluster version
 * and one more entry version, which it writes once the cluster version has risen. With
 * RKV_RAISED_ENTRIES it writes such entries deliberately before all nodes can read them.
 */
import { cp, readdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { SUPPORTED_VERSIONS } from '../../src/api/cluster-versions.js';
import { PROJECT } from './support.js';

/**
 * Text replacements in the bundle, with the expected number of matches. The bundler renames a local
 * variable whenever an unrelated module has one of the same name.
 */
const PATCHES: readonly (readonly [from: string, occurrences: number, to: string])[] = [
  ['max: MAX_CLUSTER_VERSION }', 1, 'max: MAX_CLUSTER_VERSION + 1 }'],
  [
    '.byte(entryVersion(payload))',
    1,
    '.byte(process.env.RKV_RAISED_ENTRIES ? ENTRY_VERSION + 1 : entryVersion(payload))',
  ],
  [
    'applyVersion: ENTRY_VERSION',
    1,
    `applyVersion: this.#context.clusterVersion() > ${SUPPORTED_VERSIONS.max} ? ENTRY_VERSION + 1 : ENTRY_VERSION`,
  ],
  [' > ENTRY_VERSION', 1, ' > ENTRY_VERSION + 1'],
];

/** Creates the copy in `folder` and returns its executable. Throws if a patch does not match. */
export async function raisedBuild(folder: string): Promise<string> {
  for (const part of ['dist', 'bin', 'package.json']) {
    await cp(join(PROJECT, part), join(folder, part), { recursive: true });
  }
  await symlink(join(PROJECT, 'node_modules'), join(folder, 'node_modules'));
  const found = PATCHES.map(() => 0);
  const chunks = join(folder, 'dist', 'chunks');
  for (const name of await readdir(chunks)) {
    if (!name.endsWith('.js')) continue;
    let text = await readFile(join(chunks, name), 'utf8');
    for (const [at, [from, , to]] of PATCHES.entries()) {
      const parts = text.split(from);
      found[at]! += parts.length - 1;
      text = parts.join(to);
    }
    await writeFile(join(chunks, name), text);
  }
  for (const [at, [from, occurrences]] of PATCHES.entries()) {
    if (found[at] !== occurrences)
      throw new Error(`'${from}' unexpectedly occurs ${found[at]} times in the bundle`);
  }
  return join(folder, 'bin', 'run.js');
}
