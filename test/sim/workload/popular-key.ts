/**
 * Transactions that all read one popular list, which is rarely written. Each also reads one list and
 * appends to another, so two of them that miss each other's appends form a write skew. The check for
 * strict serializability finds that as a cycle of anti-dependencies (G2-item in Adya 1999).
 */
import { buildExec, type Operation, write } from './operation.js';
import { appendTo, type ListCommand, observeExec, readCommand, readList } from './transactions.js';
import type { Mix, OperationGenerator } from './workload.js';

const POPULAR = 'popular{b}b';
/** One in each quarter of the slots. The first is in the popular key's bucket. */
const OTHERS = ['skew{b}a', 'skew{c}b', 'skew{d}a', 'skew{a}b'];

const exec = (name: string, commands: readonly ListCommand[]): Operation =>
  write(name, buildExec(commands.map(({ command }) => command)), { lists: observeExec(commands) });

const readPopular: OperationGenerator = (workload) =>
  exec('exec that reads the popular key', [
    readCommand(POPULAR),
    readCommand(workload.pick(OTHERS)),
    appendTo(workload, workload.pick(OTHERS)),
  ]);

const writePopular: OperationGenerator = (workload) =>
  exec('exec that writes the popular key', [
    readCommand(workload.pick([POPULAR, ...OTHERS])),
    appendTo(workload, POPULAR),
  ]);

const MIX: Mix = [
  [65, readPopular],
  [85, writePopular],
  [100, (workload) => readList(workload.pick([POPULAR, ...OTHERS]))],
];

/** Usually stays with these keys for the client's next operation, so that their readers overlap. */
export const popularKey: OperationGenerator = (workload) => {
  if (workload.below(4) > 0) workload.setFollowUp(popularKey);
  return workload.sample(MIX);
};

export const readAllPopularKeyLists = (): Operation[] => [POPULAR, ...OTHERS].map(readList);
