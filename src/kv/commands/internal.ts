/** Specs of the commands that only nodes send. See `locks/messages.ts` and `watch/messages.ts`. */
import { WATCH_READ, WATCH_REGISTER, WATCH_SCAN } from '../watch/messages.js';
import { planScan } from './keyspace.js';
import { type CommandSpec, flagsAndAcl } from './spec.js';

/** RKV.SCAN without waiting for locks, for a transaction that has locked the range. */
export const LOCKED_SCAN = 'txn.scan';
/** `txn.lock` on behalf of a command that a nearly full disk rejects. */
export const LOCK_TO_GROW = 'txn.lock-to-grow';

const internal = (name: string, access: 'read' | 'write' | 'write-denyoom'): CommandSpec => ({
  name,
  arity: -2,
  ...flagsAndAcl('transactions', access, 'slow'),
  since: '1.0.0',
  complexity: 'O(N) with N keys',
  summary: 'A step of a cross-shard transaction.',
});

const watchCommand = (name: string, access: 'read' | 'write'): CommandSpec => ({
  ...internal(name, access),
  summary: 'A request on behalf of a watcher.',
  plan: () => ({ kind: 'all-shards', isScan: false, merge: (replies) => replies }),
});

export const INTERNAL_COMMANDS: readonly CommandSpec[] = [
  ...['txn.lock', 'txn.commit', 'txn.resolve', 'txn.check', 'txn.forget'].map((name) =>
    internal(name, 'write'),
  ),
  internal(LOCK_TO_GROW, 'write-denyoom'),
  internal('restore.start', 'write-denyoom'),
  internal('restore.load', 'write-denyoom'),
  internal('restore.finish', 'write'),
  internal('restore.abort', 'write'),
  internal('txn.read', 'read'),
  { ...internal(LOCKED_SCAN, 'read'), plan: planScan },
  watchCommand(WATCH_REGISTER, 'write'),
  watchCommand(WATCH_READ, 'read'),
  watchCommand(WATCH_SCAN, 'read'),
];
