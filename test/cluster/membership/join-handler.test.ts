import { expect, it } from 'vitest';
import { handleJoinRequest } from '../../../src/cluster/membership/join-handler.js';
import { RkvError } from '../../../src/common/errors.js';
import { silentErrors } from '../../support/error-reporter.js';
import { newMetadata } from '../metadata/support.js';

it('lets a node repeat a join whose proposal has an unknown outcome', async () => {
  const cluster = {
    dataDir: { identity: { immutableOptions: {} } },
    errors: silentErrors(),
    raftStore: { node: 1 },
    meta: { clusterVersion: 1, metadata: newMetadata() },
    metaClient: { propose: () => Promise.reject(new RkvError('OUTCOME_UNKNOWN', 'no reply')) },
  };
  const node = { diskId: 'new', release: '1', labels: {}, versions: { min: 1, max: 1 } };
  const request = {
    kind: 'join',
    clusterId: null,
    id: null,
    immutableOptions: {},
    fresh: true,
    node,
  };
  expect(await handleJoinRequest(cluster as never, request)).toEqual({
    kind: 'refused',
    code: 'NOT_READY',
    message: 'no reply',
  });
});

it.each([
  ['join', {}],
  ['rebuild its store', { rebuild: [], hardStates: [] }],
])('does not let an unauthenticated node %s in a cluster with users', async (_, fields) => {
  const cluster = {
    dataDir: { identity: { immutableOptions: {}, hasUsers: true } },
    errors: silentErrors(),
    meta: { clusterVersion: 14, metadata: newMetadata() },
  };
  const node = { diskId: 'disk', release: '1', labels: {}, versions: { min: 13, max: 14 } };
  const request = {
    kind: 'join',
    clusterId: null,
    id: 1,
    immutableOptions: {},
    fresh: false,
    node,
  };
  expect(await handleJoinRequest(cluster as never, { ...request, ...fields }, true)).toEqual({
    kind: 'refused',
    code: 'UNAUTHENTICATED',
    message: expect.stringContaining('--peer-secret-file'),
  });
});
