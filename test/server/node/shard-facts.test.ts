import { expect, it } from 'vitest';
import { toShardReport } from '../../../src/cluster/metadata/shard-reporter.js';
import { nodeId, replicaId } from '../../../src/common/ids.js';
import type { Member } from '../../../src/common/shard/descriptor.js';
import { descriptorWith } from '../../support/descriptor.js';

it('reports only the incoming voters of a joint configuration', () => {
  const stays = { role: 'voter', outgoing: 'voter', demoted: false } as const;
  const comes = { role: 'voter', outgoing: null, demoted: false } as const;
  const leaves = { role: null, outgoing: 'voter', demoted: true } as const;
  const members = [leaves, stays, stays, comes].map((half, i): Member => {
    return { replica: replicaId(i + 1), node: nodeId(i + 1), ...half };
  });
  const { members: told } = toShardReport({ ...descriptorWith(), members });
  expect(told.map(({ role }) => role)).toEqual(['learner', 'voter', 'voter', 'voter']);
});
