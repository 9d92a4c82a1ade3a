import type { Mutant, SimulatorDetector } from './mutant.js';

const SEEDS: SimulatorDetector = { seeds: 200, focus: 'transactions' };
const PARTICIPANT = 'src/kv/participant/participant.ts';
const LOCK_TABLE = 'src/kv/locks/lock-table.ts';
const CHUNKS = 'src/cluster/txn/long/chunks.ts';

const mutant = (name: string, file: string, find: string, replace: string): Mutant => ({
  name: `long commands: ${name}`,
  edits: [{ file, find, replace }],
  caughtBy: [SEEDS],
});

/** Violations of the invariants in docs/internals/long-commands.md#invariants-of-chunks. */
export const LONG_COMMAND_MUTANTS: readonly Mutant[] = [
  mutant(
    'recovery overlooks chunks without an intent',
    'src/cluster/txn/resolver.ts',
    '!locks.intents.has(id) && !replica.holdsGrant(id)',
    'false',
  ),
  mutant(
    'an abort applies the chunks of a prepared bucket',
    PARTICIPANT,
    'if (!isCommit) {',
    'if (!isCommit && chunks.length === 0) {',
  ),
  mutant(
    'a chunk that is sent twice is logged twice',
    PARTICIPANT,
    'this.#locks.findChunk(id, sequence) === undefined',
    'sequence >= 0',
  ),
  mutant(
    'a key is unlocked before its last chunk',
    CHUNKS,
    'keys: this.#keys,',
    "keys: this.#keys.filter((id) => !this.#mutations.some((each) => each.kind === 'tree' && each.base !== null && toKeyId(each.ref) === id)),",
  ),
  mutant(
    'every chunk is a watch event',
    'src/kv/watch/history.ts',
    'valueType !== NONE && !write.tree?.isPartial',
    'valueType !== NONE',
  ),
  mutant(
    'renamed keys are in different chunks',
    CHUNKS,
    'if (targets.size === 0) return [id];',
    'return [id];',
  ),
  mutant(
    'chunks are lost in a restart or snapshot',
    LOCK_TABLE,
    'table.#addChunk(decode(CHUNK, value));',
    'continue;',
  ),
  {
    name: "long commands: a follower applies a chunk's batch without its data",
    edits: [
      {
        file: 'src/kv/locks/chunk-data.ts',
        find: 'return withData(write, mutation);',
        replace: 'return write;',
      },
    ],
    caughtBy: [{ test: 'test/kv/locks/chunk-data.test.ts' }],
  },
  mutant(
    'the record of an applied chunk is kept',
    LOCK_TABLE,
    "state.deleteRecord('locks', chunk.bucket, chunkKey(chunk));",
    '',
  ),
];
