/**
 * The next version of rkv, as far as others can see: a copy of the built package that speaks one
 * cluster version more and reads entries of one rule version more. With RKV_RAISED_ENTRIES it also
 * writes them, against the rule that no new kind is proposed before every node reads it.
 */
import { cp, readdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { PROJECT } from './support.js';

/** What stands in the node's code, in how many places, and what the next version has instead. */
const CHANGES: readonly (readonly [from: string, places: number, to: string])[] = [
  ['max: CLUSTER_VERSION }', 1, 'max: CLUSTER_VERSION + 1 }'],
  [
    'out.byte(rulesOf(payload))',
    1,
    'out.byte(process.env.RKV_RAISED_ENTRIES ? ENTRY_VERSION + 1 : rulesOf(payload))',
  ],
  ['version > ENTRY_VERSION', 1, 'version > ENTRY_VERSION + 1'],
];

/** Gives the launcher of the copy in `folder`. Throws when the build lacks a line to patch. */
export async function raisedBuild(folder: string): Promise<string> {
  for (const part of ['dist', 'bin', 'package.json']) {
    await cp(join(PROJECT, part), join(folder, part), { recursive: true });
  }
  await symlink(join(PROJECT, 'node_modules'), join(folder, 'node_modules'));
  const found = CHANGES.map(() => 0);
  const chunks = join(folder, 'dist', 'chunks');
  for (const name of await readdir(chunks)) {
    if (!name.endsWith('.js')) continue;
    let text = await readFile(join(chunks, name), 'utf8');
    for (const [at, [from, , to]] of CHANGES.entries()) {
      const parts = text.split(from);
      found[at]! += parts.length - 1;
      text = parts.join(to);
    }
    await writeFile(join(chunks, name), text);
  }
  for (const [at, [from, places]] of CHANGES.entries()) {
    if (found[at] !== places) throw new Error(`${from} stands in ${found[at]} places`);
  }
  return join(folder, 'bin', 'run.js');
}
