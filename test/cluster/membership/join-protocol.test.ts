/** Validation of join messages, which come from unauthenticated peers. */
import { describe, expect, it } from 'vitest';
import {
  parseJoinRequest,
  parseJoinResponse,
} from '../../../src/cluster/membership/join-protocol.js';

const node = { diskId: 'd', release: '1', labels: { zone: 'a' }, versions: { min: 1, max: 2 } };
const request = {
  kind: 'join',
  clusterId: null,
  id: 4,
  immutableOptions: { shards: 4 },
  fresh: true,
  node,
};

describe('join requests', () => {
  it('are parsed, dropping unknown fields', () => {
    expect(parseJoinRequest({ ...request, more: 1 })).toEqual(request);
    expect(parseJoinRequest({ kind: 'cluster', id: 'x' })).toEqual({ kind: 'cluster' });
  });

  it.each([
    null,
    'join',
    [],
    {},
    { ...request, kind: 'leave' },
    { ...request, clusterId: 7 },
    { ...request, clusterId: 'x'.repeat(257) },
    { ...request, id: 0 },
    { ...request, id: 65_536 },
    { ...request, id: 1.5 },
    { ...request, id: undefined },
    { ...request, immutableOptions: undefined },
    { ...request, node: null },
    { ...request, node: { ...node, diskId: '' } },
    { ...request, node: { ...node, labels: { zone: 1 } } },
    { ...request, node: { ...node, versions: { min: 1 } } },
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
    formerMetaReplica: 3,
  };

  it('are parsed unchanged', () => {
    const refused = { kind: 'refused', code: 'CONFLICT', message: 'no' };
    const cluster = { kind: 'cluster', cluster: { clusterId: 'c', clusterName: 'x' } };
    for (const response of [refused, cluster, { kind: 'member', member }]) {
      expect(parseJoinResponse(response)).toEqual(response);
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
    { kind: 'member', member: { ...member, formerMetaReplica: '3' } },
  ])('rejects %j', (value) => {
    expect(parseJoinResponse(value)).toBeNull();
  });
});
