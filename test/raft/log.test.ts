/** RaftLog, including a model-based test against a plain array. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { EntrySizes, RaftLog } from '../../src/raft/log.js';
import type { EntryMeta } from '../../src/raft/types.js';
import type { LogIndex } from '../../src/shard/ids.js';
import { at, entries, initialState, members, term } from './support/build.js';

const createLog = (
  terms: number[],
  lastCompacted: [number, number] = [0, 0],
  commit?: number,
): RaftLog =>
  new RaftLog(
    initialState(
      {
        log: terms,
        lastCompacted,
        ...(commit === undefined ? {} : { commit, applied: lastCompacted[0] }),
      },
      members([1]),
    ),
  );

type Op =
  | { op: 'append'; up: number; size: number }
  | { op: 'replace'; back: number; up: number }
  | { op: 'commit'; part: number }
  | { op: 'apply' }
  | { op: 'compact'; part: number }
  | { op: 'write' }
  | { op: 'durable' };

const part = fc.integer({ min: 0, max: 100 });
const op: fc.Arbitrary<Op> = fc.oneof(
  fc.record({ op: fc.constant('append'), up: fc.nat(1), size: fc.nat(50) }) as fc.Arbitrary<Op>,
  fc.record({ op: fc.constant('replace'), back: fc.nat(4), up: fc.nat(1) }) as fc.Arbitrary<Op>,
  fc.record({ op: fc.constant('commit'), part }) as fc.Arbitrary<Op>,
  fc.record({ op: fc.constant('compact'), part }) as fc.Arbitrary<Op>,
  fc.constantFrom<Op>({ op: 'apply' }, { op: 'write' }, { op: 'durable' }),
);

/** Reference model: the in-memory log and the disk as plain arrays. */
class Model {
  all: EntryMeta[] = [];
  disk: EntryMeta[] = [];
  lastCompacted = 0;
  committed = 0;
  applied = 0;
  writing: { number: number; entries: EntryMeta[] }[] = [];

  write(list: EntryMeta[]): void {
    const first = list[0];
    if (first === undefined) return;
    this.disk = [...this.disk.filter(({ index }) => index < first.index), ...list];
  }

  /** The last index at which disk and memory match. */
  get durable(): number {
    let last = 0;
    for (let i = 0; i < this.all.length; i++) {
      if (this.disk[i]?.term !== this.all[i]!.term) break;
      last = i + 1;
    }
    return last;
  }
}

function run(log: RaftLog, model: Model, step: Op, number: number): void {
  const top = model.all.length;
  const lastTerm = model.all.at(-1)?.term ?? 1;
  switch (step.op) {
    case 'append': {
      const t = term(lastTerm + step.up);
      log.append(t, 'normal', step.size);
      model.all.push({ index: at(top + 1), term: t, kind: 'normal', size: step.size });
      return;
    }
    case 'replace': {
      const from = Math.max(model.committed, top - step.back) + 1;
      const list = entries([lastTerm + 1 + step.up], from);
      log.truncateAndAppend(list);
      model.all = [...model.all.slice(0, from - 1), ...list];
      return;
    }
    case 'commit':
      model.committed += Math.floor(((top - model.committed) * step.part) / 100);
      log.commitTo(at(model.committed));
      return;
    case 'apply': {
      const range = log.takeCommitted();
      if (range === null) return;
      expect(range.from).toBe(model.applied + 1);
      expect(range.to).toBeLessThanOrEqual(Math.min(model.committed, model.durable));
      model.applied = range.to;
      log.appliedTo(range.to);
      return;
    }
    case 'compact':
      model.lastCompacted += Math.floor(((model.applied - model.lastCompacted) * step.part) / 100);
      log.compact(at(model.lastCompacted));
      return;
    case 'write': {
      const list = log.takeUnstableEntries(number);
      if (list.length > 0) model.writing.push({ number, entries: list });
      return;
    }
    case 'durable': {
      const write = model.writing.shift();
      if (write === undefined) return;
      model.write(write.entries);
      log.stableTo(write.number);
    }
  }
}

describe('log', () => {
  it('matches the reference model', async () => {
    await fc.assert(
      fc.property(fc.array(op, { maxLength: 60 }), (steps) => {
        const log = createLog([]);
        const model = new Model();
        steps.forEach((step, i) => {
          run(log, model, step, i + 1);
          log.checkInvariants();
          expect(log.last).toBe(model.all.length);
          // The durable index never exceeds what is on disk.
          expect(log.durable).toBeLessThanOrEqual(model.durable);
          if (model.writing.length === 0 && !log.hasUnstableEntries) {
            expect(log.durable).toBe(model.durable);
          }
          expect(log.slice(at(model.lastCompacted + 1), log.last)).toEqual(
            model.all.slice(model.lastCompacted),
          );
          const waiting = model.all.slice(model.committed).reduce((sum, e) => sum + e.size, 0);
          expect(log.uncommittedBytes).toBe(waiting);
        });
      }),
      { numRuns: 500 },
    );
  });

  it('append ABA: a late completion of overwritten entries changes nothing', () => {
    const log = createLog([]);
    log.truncateAndAppend(entries([1, 1, 1]));
    log.takeUnstableEntries(1);
    // Term 2 overwrites 2 and 3; a leader of term 3 brings back what term 1 had at 2.
    log.truncateAndAppend(entries([2], 2));
    log.takeUnstableEntries(2);
    log.truncateAndAppend(entries([1, 3], 2));
    log.takeUnstableEntries(3);
    const durable = [1, 2, 3].map((number) => {
      log.stableTo(number);
      return log.durable;
    });
    // The first write included 2/1, but the second is about to overwrite it.
    expect(durable).toEqual([1, 1, 3]);
  });

  it('findConflictByTerm skips whole terms', () => {
    const log = createLog([1, 1, 3, 3, 5, 5]);
    expect(log.findConflictByTerm(at(6), term(5))).toBe(6);
    expect(log.findConflictByTerm(at(6), term(4))).toBe(4);
    expect(log.findConflictByTerm(at(3), term(3))).toBe(3);
    expect(log.findConflictByTerm(at(9), term(2))).toBe(2);
    expect(log.findConflictByTerm(at(6), term(0))).toBe(0);
  });

  it('starts its cursors at a non-zero floor', () => {
    const log = createLog([5, 6], [10, 5]);
    expect([log.lastCompacted.index, log.applied, log.committed, log.last]).toEqual([
      10, 10, 10, 12,
    ]);
    expect([log.termAt(at(9)), log.termAt(at(10)), log.termAt(at(12))]).toEqual([null, 5, 6]);
  });

  it('retains entries after a snapshot only if its index and term match', () => {
    const matching = createLog([1, 1, 1, 2], [0, 0], 1);
    matching.restore({ lastCompacted: { index: at(3), term: term(1) }, members: members([1]) });
    expect([matching.last, matching.committed, matching.lastCompacted.index]).toEqual([4, 3, 3]);
    const other = createLog([1, 1, 1, 2], [0, 0], 1);
    other.restore({ lastCompacted: { index: at(3), term: term(2) }, members: members([1]) });
    expect([other.last, other.committed, other.lastTerm]).toEqual([3, 3, 2]);
    expect(other.nextCommitted).toBeNull();
  });

  it('reports whether stored entries after a snapshot must be retained', () => {
    const restore = (log: RaftLog, index: number, t: number): void =>
      log.restore({ lastCompacted: { index: at(index), term: term(t) }, members: members([1]) });
    const matching = createLog([1, 1, 1, 2]);
    restore(matching, 3, 1);
    expect(matching.takeSnapshot(1)?.keepsAbove).toBe(true);
    const cleared = createLog([1, 1, 1, 2]);
    restore(cleared, 2, 3);
    // The stored entry 4 is stale, even though the new log also reaches index 4.
    cleared.truncateAndAppend(entries([3, 3], 3));
    expect(cleared.takeSnapshot(1)?.keepsAbove).toBe(false);
    expect(cleared.takeUnstableEntries(1)).toEqual(entries([3, 3], 3));
    // Two snapshots before the next Ready; the first one cleared the log.
    const twice = createLog([1, 1, 1, 2]);
    restore(twice, 1, 3);
    twice.truncateAndAppend(entries([3], 2));
    restore(twice, 2, 3);
    expect(twice.takeSnapshot(1)?.keepsAbove).toBe(false);
  });

  it('returns no committed entries while a snapshot is being installed', () => {
    const log = createLog([1, 1, 1, 1], [0, 0], 0);
    log.restore({ lastCompacted: { index: at(2), term: term(1) }, members: members([1]) });
    log.commitTo(at(4));
    expect(log.nextCommitted).toBeNull();
    log.takeSnapshot(7);
    log.stableTo(6);
    expect(log.nextCommitted).toBeNull();
    log.stableTo(7);
    expect(log.takeCommitted()).toEqual({ from: 3, to: 4 });
    expect(log.takeCommitted()).toBeNull();
  });

  it('applies size limits at indexes beyond 32 bits', () => {
    for (const base of [0, 2 ** 31 - 50, 2 ** 31, 2 ** 40]) {
      const sums = new EntrySizes(base as LogIndex);
      for (let i = 0; i < 100; i++) sums.append(10);
      const reach = (from: number, bytes: number) =>
        sums.lastIndexWithin((base + from) as LogIndex, (base + 100) as LogIndex, bytes) - base;
      expect([reach(1, 5), reach(1, 10), reach(1, 255), reach(60, 99), reach(60, 9999)]).toEqual([
        1, 1, 25, 68, 100,
      ]);
    }
  });

  it('throws on invariant violations', () => {
    const log = createLog([1, 1], [0, 0], 2);
    expect(() => log.truncateAndAppend(entries([2], 2))).toThrow(
      'cannot overwrite a committed entry',
    );
    expect(() => log.commitTo(at(3))).toThrow('commit index is beyond the last index');
    expect(() => log.appliedTo(at(1))).toThrow('applied index is beyond');
    expect(() => log.compact(at(2))).toThrow('cannot compact beyond the applied index');
    expect(() => createLog([1], [0, 0], 2)).toThrow('committed ≤ last');
  });
});
