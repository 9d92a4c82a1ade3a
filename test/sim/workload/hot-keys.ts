/** List-append transactions that all contend for the same few keys: as EXECs, scripts and long scripts. */
import { NO_EXPIRY } from './expiring-strings.js';
import {
  buildCommand,
  buildExec,
  type ExpiryEvent,
  type Operation,
  read,
  replyAt,
  replyCount,
  replyValue,
  toText,
  write,
} from './operation.js';
import { appendTo, type ListCommand, observeExec, readCommand, readList } from './transactions.js';
import type { Workload } from './workload.js';

/** The first two are in the first and last shard. The last one shares the bucket of the first. */
export const HOT_KEYS = ['hot{b}a', 'hot{a}b', 'hot{c}c', 'hot{d}d', 'hot{b}b'];
const EXPIRING_KEYS = ['brief{b}', 'brief{a}'];

/** @param keys - The hot keys that the seed uses. */
export type HotKeyGenerator = (workload: Workload, keys: readonly string[]) => Operation;

/** Up to three different keys. */
function someKeys(workload: Workload, keys: readonly string[]): string[] {
  return [...new Set(Array.from({ length: 3 }, () => workload.pick(keys)))];
}

const appendsAndReads = (workload: Workload, keys: readonly string[]): ListCommand[] =>
  keys.map((key) => (workload.below(4) === 0 ? readCommand(key) : appendTo(workload, key)));

export const hotExec: HotKeyGenerator = (workload, keys) => {
  const commands = appendsAndReads(workload, someKeys(workload, keys));
  const exec = buildExec(commands.map(({ command }) => command));
  return write('exec on hot keys', exec, { lists: observeExec(commands) });
};

/** Runs each argument as a command. A long script then exceeds the budget of any swarm seed. */
const source = (isLong: boolean): string => `
local replies = {}
for i, line in ipairs(ARGV) do
  local words = {}
  for word in line:gmatch('%S+') do words[#words + 1] = word end
  replies[i] = redis.call(unpack(words))
end
${isLong ? 'for i = 1, 30000 do end' : ''}
return replies`;

const script =
  (name: string, { isLong = false, isReadOnly = false }): HotKeyGenerator =>
  (workload, hotKeys) => {
    const keys = someKeys(workload, hotKeys);
    const commands = isReadOnly ? keys.map(readCommand) : appendsAndReads(workload, keys);
    const declared = keys.slice(0, workload.pick([0, 1, keys.length, keys.length]));
    const lines = commands.map(({ command }) =>
      [command.name, ...command.args.map(toText)].join(' '),
    );
    const args = [source(isLong), String(declared.length), ...declared, ...lines];
    const checks = { lists: observeExec(commands) };
    return isReadOnly
      ? read(name, buildCommand('eval_ro', args), checks)
      : write(name, buildCommand('eval', args), checks);
  };

export const shortScript = script('script', {});
export const longScript = script('long script', { isLong: true });
export const longRead = script('long read-only script', { isLong: true, isReadOnly: true });

/** A transaction opens a key that may expire before it commits, while a lock-free read may look on. */
export const expiringExec: HotKeyGenerator = (workload, keys) => {
  const key = workload.pick(EXPIRING_KEYS);
  const exec = (name: string, args: readonly string[], event: ExpiryEvent): Operation => {
    const append = appendTo(workload, workload.pick(keys));
    const command = buildExec([append.command, buildCommand(name, [key, ...args])]);
    const checks = { lists: observeExec([append]), expiryEvents: [event] };
    return write(`exec with ${name} of a key that expires`, command, checks);
  };
  switch (workload.below(4)) {
    case 0: {
      const [value, ttlMs] = [workload.uniqueValue(), workload.pick([20, 100, 500])];
      return exec('set', [value, 'PX', String(ttlMs)], { kind: 'write', key, value, ttlMs });
    }
    case 1:
      return exec('persist', [], {
        kind: 'change',
        key,
        ttlMs: NO_EXPIRY,
        applied: (reply) => replyCount(replyAt(reply, 1)) === 1,
      });
    case 2:
      return exec('get', [], { kind: 'read', key, seen: (reply) => replyValue(replyAt(reply, 1)) });
    default:
      return readExpiring(key);
  }
};

const readExpiring = (key: string): Operation =>
  read('get of a key that expires', buildCommand('get', [key]), {
    expiryEvents: [{ kind: 'read', key, seen: replyValue }],
  });

export const readAllHotKeys = (): Operation[] => [
  ...HOT_KEYS.map(readList),
  ...EXPIRING_KEYS.map(readExpiring),
];
