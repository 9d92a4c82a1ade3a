/** Validation of join messages, which come from unauthenticated peers. */
import { describe, expect, it } from 'vitest';
import {
  parseJoinRequest,
  parseJoinResponse,
} from '../../../../src/cluster/membership/join-protocol.js';

const node = { diskId: 'd', release: '1', labels: { zone: 'a' }, versions: { min: 1, max: 2 } };
const question = {
  kind: 'join',
  clusterId: null,
  id: 4,
  immutableOptions: { shards: 4 },
  fresh: true,
  node,
};

describe('join requests', () => {
  it('are parsed, dropping unknown fields', () => {
    expect(parseJoinRequest({ ...question, more: 1 })).toEqual(question);
    expect(parseJoinRequest({ kind: 'cluster', id: 'x' })).toEqual({ kind: 'cluster' });
  });

  it.each([
    null,
    'join',
    [],
    {},
    { ...question, kind: 'leave' },
    { ...question, clusterId: 7 },
    { ...question, clusterId: 'x'.repeat(257) },
    { ...question, id: 0 },
    { ...question, id: 65_536 },
    { ...question, id: 1.5 },
    { ...question, id: undefined },
    { ...question, immutableOptions: undefined },
    { ...question, node: null },
    { ...question, node: { ...node, diskId: '' } },
    { ...question, node: { ...node, labels: { zone: 1 } } },
    { ...question, node: { ...node, versions: { min: 1 } } },
  ])('rejects %j', (value) => {
    expect(parseJoinRequest(value)).toBeNull();
  });
});

describe('join responses', () => {
  const metadata = { nodes: [], shards: [] };
  const member = {
    clusterId: 'c',
    clusterName: 'x',
    node: 4,
    immutableOptions: {},
    metadata,
    former: 3,
  };

  it('are parsed unchanged', () => {
    const refused = { kind: 'refused', code: 'CONFLICT', message: 'no' };
    const cluster = { kind: 'cluster', cluster: { clusterId: 'c', clusterName: 'x' } };
    for (const answer of [refused, cluster, { kind: 'member', member }]) {
      expect(parseJoinResponse(answer)).toEqual(answer);
    }
  });

  it.each([
    null,
    {},
    { kind: 'refused', code: 'NO_SUCH_CODE', message: 'no' },
    { kind: 'cluster', cluster: {} },
    { kind: 'member', member: { ...member, node: -1 } },
    { kind: 'member', member: { ...member, metadata: {} } },
    { kind: 'member', member: { ...member, immutableOptions: null } },
    { kind: 'member', member: { ...member, former: '3' } },
  ])('rejects %j', (value) => {
    expect(parseJoinResponse(value)).toBeNull();
  });
});
