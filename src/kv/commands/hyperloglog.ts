/** HyperLogLog commands. */
import { OK } from '../../api/reply.js';
import { partitionPoint } from '../../common/binary-search.js';
import {
  decodeRegisters,
  emptyHyperLogLog,
  encodeDense,
  estimate,
  hashElement,
  invalidateCardinality,
  isDense,
  isHyperLogLog,
  REGISTERS,
  raiseRegister,
} from '../encodings/hyperloglog.js';
import { CommandError } from '../handler/errors.js';
import { type Key, STRING, type Txn } from '../handler/txn.js';
import { arg } from '../spec/args.js';
import { type Args, type CommandSpec, flagsAndAcl, KEY_SPECS, oneKey } from '../spec/spec.js';
import { leadingBytes } from './strings.js';

const NOT_HLL = new CommandError(
  'WRONGTYPE Key is not a valid HyperLogLog string value.',
  'NOT_HLL',
);
const CORRUPT_HLL = new CommandError('INVALIDOBJ Corrupted HLL object detected', 'CORRUPT_HLL');
const HASH_STEPS = 128;
const HASH_STEPS_PER_BYTE = 2;

function readSketch(key: Key): Uint8Array | null {
  const value = key.holds(STRING) ? leadingBytes(key) : null;
  if (value !== null && !isHyperLogLog(value)) throw NOT_HLL;
  return value;
}

/** Returns a copy that may be modified in place. */
function copySketch(txn: Txn, key: Key): Buffer {
  const sketch = readSketch(key) ?? emptyHyperLogLog();
  txn.charge(sketch.length / 4);
  return Buffer.from(sketch);
}

/** Replicates only the changed span if possible: PFADD typically changes one register of 16384. */
function writeSketch(key: Key, sketch: Buffer): void {
  invalidateCardinality(sketch);
  const old = key.value();
  if (old.length !== sketch.length) {
    key.setString(sketch, key.expiresAt);
    return;
  }
  // A few native comparisons are much faster than a loop over 12 KiB.
  const { length } = sketch;
  const isSame = (from: number, to: number) => sketch.compare(old, from, to, from, to) === 0;
  const start = partitionPoint(length, (at) => isSame(0, at + 1));
  const end = partitionPoint(length, (at) => at < start || !isSame(at, length));
  key.patchString(start, sketch.subarray(start, end));
}

function chargeAndRaiseRegister(txn: Txn, sketch: Buffer, register: number, count: number): Buffer {
  // A sparse sketch is searched linearly.
  txn.charge(isDense(sketch) ? 4 : sketch.length / 4);
  const raised = raiseRegister(sketch, register, count);
  if (raised === null) throw CORRUPT_HLL;
  return raised;
}

/** Returns the maximum of each register over the keys, and whether any of them is dense. */
function union(txn: Txn, names: Args): { maxima: Uint8Array; hasDense: boolean } {
  txn.charge((names.length + 1) * REGISTERS);
  const maxima = new Uint8Array(REGISTERS);
  let hasDense = false;
  for (const name of names) {
    const sketch = readSketch(txn.key(name));
    if (sketch === null) continue;
    hasDense ||= isDense(sketch);
    const registers = decodeRegisters(sketch);
    if (registers === null) throw CORRUPT_HLL;
    for (let i = 0; i < REGISTERS; i++)
      maxima[i] = Math.max(maxima[i] as number, registers[i] as number);
  }
  return { maxima, hasDense };
}

export const HYPERLOGLOG_COMMANDS: readonly CommandSpec[] = [
  {
    name: 'pfadd',
    arity: -2,
    ...flagsAndAcl('hyperloglog', 'write-denyoom', 'fast'),
    keys: KEY_SPECS.INSERT,
    since: '2.8.9',
    complexity: 'O(N) with N elements',
    summary: 'Adds elements to a HyperLogLog.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      const original = copySketch(txn, key);
      let sketch = original;
      for (const element of args.slice(1)) {
        txn.charge(HASH_STEPS + element.length * HASH_STEPS_PER_BYTE);
        const { register, count } = hashElement(element);
        sketch = chargeAndRaiseRegister(txn, sketch, register, count);
      }
      if (key.exists && sketch === original) return 0;
      writeSketch(key, sketch);
      key.notify('pfadd');
      return 1;
    },
  },
  {
    name: 'pfcount',
    arity: -2,
    ...flagsAndAcl('hyperloglog', 'read', 'slow'),
    keys: { ...KEY_SPECS.READ, last: -1 },
    since: '2.8.9',
    complexity: 'O(N) with N keys',
    summary: 'Estimates the number of distinct elements in the union of HyperLogLogs.',
    differs: 'The estimate is not cached in the value, so GET may differ in bytes 8 to 15.',
    handler(txn, args) {
      // Forged registers can make the estimate infinite.
      return Math.min(estimate(union(txn, args).maxima), Number.MAX_SAFE_INTEGER);
    },
  },
  {
    name: 'pfmerge',
    arity: -2,
    ...flagsAndAcl('hyperloglog', 'write-denyoom', 'slow'),
    keys: { ...oneKey('RW', 'ACCESS', 'INSERT'), last: -1, otherKeyFlags: ['RO', 'ACCESS'] },
    since: '2.8.9',
    complexity: 'O(N) with N keys',
    summary: 'Merges HyperLogLogs into the first one.',
    handler(txn, args) {
      const { maxima, hasDense } = union(txn, args);
      const key = txn.key(arg(args, 0));
      let sketch = copySketch(txn, key);
      // The destination is one of the sources, so the maxima include its registers.
      if (hasDense) sketch = encodeDense(sketch, maxima);
      else
        for (const [register, count] of maxima.entries())
          if (count > 0) sketch = chargeAndRaiseRegister(txn, sketch, register, count);
      writeSketch(key, sketch);
      key.notify('pfadd');
      return OK;
    },
  },
];
