/** Compares values whose parts both servers return in the same order. */

import { createHash, type Hash } from 'node:crypto';
import type { Comparison, DifferenceKind, KeyCopy, RecordOf, TypeName } from './value-type.js';

/** @param add - Adds the contents of a record to the digest of its copy. */
export async function compareDigests<Name extends TypeName>(
  { source, target, read }: Comparison<Name>,
  add: (digest: Hash, record: RecordOf<Name>) => void,
): Promise<DifferenceKind | null> {
  async function digestOf(copy: KeyCopy): Promise<string> {
    const digest = createHash('sha256');
    for await (const record of read(copy)) add(digest, record);
    return digest.digest('hex');
  }
  const [expected, actual] = await Promise.all([digestOf(source), digestOf(target)]);
  return expected === actual ? null : 'value';
}
