/** Formats the result of `rkv verify` as text or JSON. */
import { formatHistoryLine, type HistoryOp } from '../tools/verify/history.js';
import type { Violation } from '../tools/verify/linearizability.js';
import type { CheckedFile } from './history-file.js';

const MAX_LISTED_KEYS = 5;

export const VERDICT_EXIT_CODES = { linearizable: 0, violation: 8, undecided: 5 } as const;

const truncate = (text: string): string => (text.length <= 60 ? text : `${text.slice(0, 57)}...`);

function formatResult({ result, out }: HistoryOp): string {
  if (result !== 'ok') return result;
  const fields: string[] = [];
  for (const [name, value] of Object.entries(out)) {
    fields.push(name === 'value' ? JSON.stringify(value) : `${name} ${JSON.stringify(value)}`);
  }
  return fields.length === 0 ? 'ok' : truncate(fields.join(', '));
}

/** Formats one operation on one line, with times in µs. */
function formatOperation(op: HistoryOp): string {
  const tokens = [op.op, ...op.args.map((arg) => JSON.stringify(arg))];
  const interval = `${op.call} to ${op.return}`;
  return `  ${interval}  client ${op.client}  ${truncate(tokens.join(' '))} -> ${formatResult(op)}`;
}

function violationText({ key, part, at }: Violation): string {
  if (part.length === 0) return `key ${JSON.stringify(key)}: also not linearizable`;
  const head = `key ${JSON.stringify(key)}: these ${part.length} operations are not linearizable`;
  return [`${head} (by ${at} µs)`, ...part.map(formatOperation)].join('\n');
}

function keyList(keys: readonly string[]): string {
  const listed = keys.slice(0, MAX_LISTED_KEYS).map((key) => JSON.stringify(key));
  const more = keys.length - listed.length;
  return `${listed.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

const TRUNCATED_NOTE = 'the recording is truncated, so in-flight operations are missing';

export function verdictText({ verdict, cutOff, faults, elapsedMs }: CheckedFile): string {
  const { operations, keys } = verdict;
  const faultCount = faults === 0 ? '' : `, ${faults} faults injected`;
  const summary = `${operations} operations on ${keys} keys${faultCount}, ${elapsedMs / 1000} s`;
  switch (verdict.kind) {
    case 'linearizable':
      return `linearizable: ${summary}${cutOff ? `; ${TRUNCATED_NOTE}` : ''}`;
    case 'undecided':
      return cutOff
        ? `undecided: ${keyList(verdict.undecided)}: ${TRUNCATED_NOTE}; ${summary}`
        : `undecided: timed out checking ${keyList(verdict.undecided)}; ${summary}`;
    case 'violation': {
      const lines = verdict.violations.map(violationText);
      const undecided = verdict.undecided;
      if (undecided.length > 0) lines.push(`also undecided: ${keyList(undecided)}`);
      return [`violation: ${summary}`, ...lines].join('\n');
    }
  }
}

/** Builds the JSON output. The operations in `part` use the history file format. */
export function verdictObject({ verdict, cutOff, faults, elapsedMs }: CheckedFile): object {
  const { kind, operations, keys } = verdict;
  const violations = verdict.kind === 'violation' ? verdict.violations : [];
  return {
    verdict: kind,
    operations,
    keys,
    faults,
    cutOff,
    elapsedMs,
    violations: violations.map(({ key, part, at }) => ({
      key,
      atUs: at,
      part: part.map((op) => JSON.parse(formatHistoryLine(op))),
    })),
    undecided: verdict.kind === 'linearizable' ? [] : verdict.undecided,
  };
}
