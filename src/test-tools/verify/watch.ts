/**
 * Checks watch events against a list-append history. Every value contains the whole list, so each
 * event must extend the previous one by exactly the appends of one transaction.
 */
import { appendsTo, type ListTransaction, startsWith } from './list-append.js';

export interface ListEvent {
  readonly key: string;
  readonly revision: number;
  /** Empty if the key was reported as removed. */
  readonly list: readonly string[];
  readonly isInitial: boolean;
}

/** Names what each transaction that may have committed appended to each key. */
function possibleChanges(history: readonly ListTransaction[]): Set<string> {
  const changes = new Set<string>();
  for (const { result, steps } of history) {
    if (result === 'refused') continue;
    for (const { kind, key } of steps)
      if (kind === 'append') changes.add(`${key} ${appendsTo(key, steps)}`);
  }
  return changes;
}

function isNext(
  event: ListEvent,
  previous: ListEvent | undefined,
  changes: ReadonlySet<string>,
): boolean {
  if (event.isInitial) return previous === undefined;
  const { list = [], revision = 0 } = previous ?? {};
  return (
    event.revision > revision &&
    startsWith(event.list, list) &&
    changes.has(`${event.key} ${event.list.slice(list.length)}`)
  );
}

/**
 * @param events - All events of a watcher that began with the initial state.
 * @returns A description of each gap, duplicate, reordering and event of an aborted transaction.
 */
export function checkWatchEvents(
  history: readonly ListTransaction[],
  events: readonly ListEvent[],
): string[] {
  const changes = possibleChanges(history);
  const latest = new Map<string, ListEvent>();
  const anomalies = new Set<string>();
  for (const event of events) {
    const { key, list, revision } = event;
    const previous = latest.get(key);
    if (!isNext(event, previous, changes))
      anomalies.add(
        `a watcher saw ${key} go from [${previous?.list ?? ''}] to [${list}] at revision ${revision}, which no transaction did`,
      );
    latest.set(key, event);
  }
  for (const step of history.flatMap(({ result, steps }) => (result === 'ok' ? steps : []))) {
    const list = latest.get(step.key)?.list ?? [];
    const wasSeen =
      step.kind === 'append' ? list.includes(step.element) : startsWith(list, step.list ?? []);
    if (!wasSeen)
      anomalies.add(`a watcher missed changes to ${step.key}; its last value is [${list}]`);
  }
  return [...anomalies];
}
