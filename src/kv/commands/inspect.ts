/** What routing and admission need to know about a validated command without running it. */

import { toByteKey } from '../../common/bytes.js';
import { ONCE, wrappedCommand } from '../../common/idempotency.js';
import { IDEMPOTENCY_DATABASE, PROBE_DATABASE } from '../../common/limits.js';
import type { Command } from '../../common/request.js';
import { keyBucket } from '../../common/shard/slot.js';
import type { KeyRef } from '../../storage/store/types.js';
import { type CommandSpec, keyIndexes } from './spec.js';
import { getSpec } from './table.js';
import { decodeExec, EXEC } from './transaction.js';

/** Returns the keys that a command names, in order and including duplicates. */
export function commandKeys(command: Command): readonly Uint8Array[] {
  const { name, args } = command;
  if (name === ONCE) return [args[0] as Uint8Array, ...commandKeys(wrappedCommand(command))];
  if (name !== EXEC) return keyIndexes(getSpec(command), args).map((i) => args[i] as Uint8Array);
  const { watched, commands } = decodeExec(args);
  return [...watched.map(({ key }) => key), ...commands.flatMap(commandKeys)];
}

const keyRef = (database: number, key: Uint8Array): KeyRef => ({
  bucket: keyBucket(key),
  database,
  key: toByteKey(key),
});

/** The keys to load or lock before the handler runs. Only a hint: it may open others. */
export function declaredKeys(command: Command): readonly KeyRef[] {
  if (command.name === ONCE) {
    const record = keyRef(IDEMPOTENCY_DATABASE, command.args[0] as Uint8Array);
    return [record, ...declaredKeys(wrappedCommand(command))];
  }
  if (command.name !== EXEC)
    return commandKeys(command).map((key) => keyRef(command.database, key));
  const { watched, commands } = decodeExec(command.args);
  return [
    ...watched.map(({ database, key }) => keyRef(database, key)),
    ...commands.flatMap(declaredKeys),
  ];
}

/**
 * Whether a nearly full disk rejects the command. Readiness probes are exempt, so that a cluster
 * can start on such a disk and have keys deleted.
 */
export function growsData(command: Command): boolean {
  if (command.database === PROBE_DATABASE) return false;
  if (command.name === ONCE) return growsData(wrappedCommand(command));
  if (command.name === EXEC) return decodeExec(command.args).commands.some(growsData);
  return getSpec(command).flags.includes('denyoom');
}

/** Whether the first argument is the command's only key. */
export const hasSingleKey = ({ keys, movableKeys }: CommandSpec): boolean =>
  keys !== undefined && keys.last === 1 && movableKeys === undefined;

/** The bucket that routes an atomic command and stores its deduplication record. */
export function primaryBucket(spec: CommandSpec, command: Command): number {
  const key = hasSingleKey(spec) ? command.args[0] : commandKeys(command)[0];
  return key === undefined ? 0 : keyBucket(key);
}
