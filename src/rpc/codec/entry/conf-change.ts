/** Encoding of the membership change in a config entry. */
import { replicaId } from '../../../common/ids.js';
import type { ConfChange, ConfChangeSingle } from '../../../raft/types.js';
import type { ByteReader } from './reader.js';
import { readFlag } from './reply.js';
import { UnknownEntryError } from './unknown.js';
import type { ByteWriter } from './writer.js';

const LEAVE = 0;
const CHANGE = 1;

/** Persisted operation codes. Never reuse a number. */
const STEP = { 'add-voter': 0, 'add-learner': 1, remove: 2 } as const satisfies Record<
  ConfChangeSingle['op'],
  number
>;

const STEPS = Object.keys(STEP) as ConfChangeSingle['op'][];

export function writeChange(out: ByteWriter, change: ConfChange): void {
  if (change.kind === 'leave') {
    out.byte(LEAVE);
    return;
  }
  out.byte(CHANGE);
  out.byte(change.autoLeave ? 1 : 0);
  out.varint(change.steps.length);
  for (const step of change.steps) {
    out.byte(STEP[step.op]);
    out.varint(step.replica);
  }
}

export function readChange(reader: ByteReader): ConfChange {
  const kind = reader.byte();
  if (kind === LEAVE) return { kind: 'leave' };
  if (kind !== CHANGE) throw new UnknownEntryError(`membership change ${kind}`);
  const autoLeave = readFlag(reader);
  const steps: ConfChangeSingle[] = [];
  for (let remaining = reader.count(); remaining > 0; remaining--) {
    const op = STEPS[reader.byte()];
    if (op === undefined) throw new UnknownEntryError('membership step');
    steps.push({ op, replica: replicaId(reader.varint()) });
  }
  return { kind: 'change', steps, autoLeave };
}
