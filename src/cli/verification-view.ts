/** The text output of `rkv import --verify`. */
import { describeKey } from '../tools/migrate/records.js';
import type { Verification } from '../tools/migrate/verify.js';
import { count } from './transfer.js';

export function describeVerification({
  keys,
  differences,
  changing,
  changingKeys,
  truncated,
}: Verification): string {
  const outcome = `${truncated ? 'stopped after ' : ''}${count(differences.length, 'difference')}`;
  const unverified =
    changing > 0 ? `; ${count(changing, 'key')} changed too often to be verified` : '';
  return [
    ...differences.map((difference) => `${difference.kind}: ${describeKey(difference)}`),
    ...changingKeys.map((key) => `changing: ${describeKey(key)}`),
    `compared ${count(keys, 'key')}: ${outcome}${unverified}`,
  ].join('\n');
}
