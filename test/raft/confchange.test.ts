/** Configuration changes preserve the invariants, and invalid ones are rejected. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { checkConfInvariants, isJoint, nextConfState } from '../../src/raft/confchange.js';
import { describeConfState } from '../../src/raft/describe.js';
import type { ConfChange, ConfChangeSingle, ConfState } from '../../src/raft/types.js';
import type { ReplicaId } from '../../src/shard/ids.js';
import { members } from './support/build.js';

const step = fc.record({
  op: fc.constantFrom('add-voter', 'add-learner', 'remove' as const),
  replica: fc.integer({ min: 1, max: 6 }),
}) as fc.Arbitrary<ConfChangeSingle>;
const steps = fc.uniqueArray(step, { minLength: 1, maxLength: 4, selector: (s) => s.replica });
const change: fc.Arbitrary<ConfChange> = fc.oneof(
  fc.record({ kind: fc.constant('change' as const), steps, autoLeave: fc.boolean() }),
  fc.constant({ kind: 'leave' as const }),
);

const changed = (from: ConfState, to: ConfChange): string => {
  const result = nextConfState(from, to);
  return result.ok ? describeConfState(result.members) : result.reason;
};

const parse = (text: string, autoLeave = false): ConfChange => ({
  kind: 'change',
  autoLeave,
  steps: text.split(' ').map((word) => ({
    op: ({ v: 'add-voter', l: 'add-learner', r: 'remove' } as const)[word[0] as 'v' | 'l' | 'r'],
    replica: Number(word.slice(1)) as ReplicaId,
  })),
});

describe('nextConfState', () => {
  it('joint_safety, simple_safety: any chain of changes keeps the invariants', async () => {
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 20 }), (chain) => {
        let current = members([1, 2, 3]);
        for (const next of chain) {
          const result = nextConfState(current, next);
          if (!result.ok) continue;
          const before = current;
          current = result.members;
          checkConfInvariants(current);
          if (isJoint(before) || isJoint(current)) continue;
          // Consecutive simple configurations must have overlapping majorities.
          const differing =
            before.voters.filter((v) => !current.voters.includes(v)).length +
            current.voters.filter((v) => !before.voters.includes(v)).length;
          expect(differing).toBeLessThanOrEqual(1);
        }
      }),
    );
  });

  it('joint_idempotency, simple_idempotency: a repeated change is rejected as a no-op', async () => {
    await fc.assert(
      fc.property(steps, fc.boolean(), (list, autoLeave) => {
        const start = members([1, 2, 3], { learners: [4] });
        const once = nextConfState(start, { kind: 'change', steps: list, autoLeave });
        if (!once.ok) return;
        const left = isJoint(once.members) ? nextConfState(once.members, { kind: 'leave' }) : once;
        expect(left.ok).toBe(true);
        if (!left.ok) return;
        const again = nextConfState(left.members, { kind: 'change', steps: list, autoLeave });
        expect(again).toEqual({ ok: false, reason: 'nothing would change' });
      }),
    );
  });

  it('a joint change gives the same result as its steps applied singly', async () => {
    await fc.assert(
      fc.property(steps, (list) => {
        const start = members([1, 2, 3], { learners: [4] });
        const joint = nextConfState(start, { kind: 'change', steps: list, autoLeave: false });
        if (!joint.ok) return;
        const left = isJoint(joint.members)
          ? nextConfState(joint.members, { kind: 'leave' })
          : joint;
        let oneByOne = start;
        const order = { 'add-voter': 0, 'add-learner': 1, remove: 2 };
        for (const single of [...list].sort((a, b) => order[a.op] - order[b.op])) {
          const result = nextConfState(oneByOne, {
            kind: 'change',
            steps: [single],
            autoLeave: false,
          });
          if (result.ok) oneByOne = result.members;
        }
        expect(left.ok && left.members).toEqual(oneByOne);
      }),
    );
  });

  it('simple_promote_demote', () => {
    const start = members([1, 2, 3], { learners: [4] });
    expect(changed(start, parse('v4'))).toBe('(1 2 3 4)');
    expect(changed(start, parse('l3'))).toBe('(1 2) learners=(3 4)');
    expect(changed(start, parse('r3'))).toBe('(1 2) learners=(4)');
    expect(changed(start, parse('l5 l6 r4'))).toBe('(1 2 3) learners=(5 6)');
  });

  it('joint_autoleave and joint_learners_next', () => {
    const start = members([1, 2, 3]);
    const joint = nextConfState(start, parse('v4 l3', true));
    expect(joint.ok && describeConfState(joint.members)).toBe('(1 2 4)&(1 2 3) next=(3) auto');
    if (!joint.ok) return;
    expect(changed(joint.members, parse('v5'))).toBe('already in a joint configuration');
    expect(changed(joint.members, { kind: 'leave' })).toBe('(1 2 4) learners=(3)');
  });

  it('zero: rejects invalid changes', () => {
    expect(changed(members([1]), parse('r1'))).toBe('cannot remove all voters');
    expect(changed(members([1]), parse('v1'))).toBe('nothing would change');
    expect(changed(members([1]), parse('r2'))).toBe('nothing would change');
    expect(changed(members([1]), parse('v2 r2'))).toBe('a replica appears more than once');
    expect(changed(members([1]), { kind: 'leave' })).toBe('not in a joint configuration');
    expect(changed(members([]), parse('v4'))).toBe('the configuration is not initialized');
    expect(changed(members([]), parse('v1 v2 v3', true))).toBe(
      'the configuration is not initialized',
    );
  });
});
