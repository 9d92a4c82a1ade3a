import { expect, it } from 'vitest';
import { initialMetadata } from '../../../src/cluster/membership/initial-groups.js';
import { initialGroups } from '../../../src/shard/bootstrap.js';
import { nodeId } from '../../../src/shard/ids.js';

it('starts the metadata at version 13, as every release must in the same bootstrap', () => {
  const peers = new Map([[nodeId(1), 'a:1']]);
  expect(initialMetadata('test', peers, initialGroups([nodeId(1)], 1, 1), 1)).toMatchObject({
    clusterVersion: 13,
    nodes: [{ versions: { min: 13, max: 13 } }],
  });
});
