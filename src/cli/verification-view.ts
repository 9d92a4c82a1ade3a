/** The text output of `rkv migrate verify`. */
import { describeKey } from '../tools/migrate/records.js';
import { countDifferences, type Verification } from '../tools/migrate/verify.js';
import { count } from './transfer.js';

export function describeVerification(result: Verification): string {
  const { keys, differences, libraries, indexes, changing, changingKeys, truncated } = result;
  const total = countDifferences(result);
  const outcome = `${truncated ? 'stopped after ' : ''}${count(total, 'difference')}`;
  const unverified =
    changing > 0 ? `; ${count(changing, 'key')} changed too often to be verified` : '';
  return [
    ...differences.map((difference) => `${difference.kind}: ${describeKey(difference)}`),
    ...(libraries?.map((name) => `library: ${name}`) ?? [
      'unverified: the function libraries, since FUNCTION LIST was refused',
    ]),
    ...(indexes?.map((name) => `index: ${name}`) ?? [
      'unverified: the search indexes, since listing them was refused',
    ]),
    ...result.indexCounts.map(
      ({ index, expected, actual, failures }) =>
        `documents: index ${index} has ${expected.join(' + ')} in the source and ${actual} in rkv` +
        (failures > 0 ? `, which could not index ${count(failures, 'key')} (see FT.INFO)` : ''),
    ),
    ...(result.dialect
      ? [
          `dialect: search-default-dialect is ${result.dialect.expected} in the source and ${result.dialect.actual} in rkv`,
        ]
      : []),
    ...result.uncountedIndexes.map(
      (name) =>
        `unverified: the documents of index ${name}, which kept changing or is still being filled`,
    ),
    ...changingKeys.map((key) => `changing: ${describeKey(key)}`),
    `compared ${count(keys, 'key')}: ${outcome}${unverified}`,
  ].join('\n');
}
