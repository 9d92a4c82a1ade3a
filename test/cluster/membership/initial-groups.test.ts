import { expect, it } from 'vitest';
import { initialMetadata } from '../../../src/cluster/membership/initial-groups.js';
import { initialGroups } from '../../../src/shard/bootstrap.js';
import { nodeId } from '../../../src/shard/ids.js';

it('starts the metadata at version 9, as 1.0.0-rc.4 does in the same bootstrap', () => {
  const peers = new Map([[nodeId(1), 'a:1']]);
  expect(initialMetadata('test', peers, initialGroups([nodeId(1)], 1, 1), 1)).toMatchObject({
    clusterVersion: 9,
    nodes: [{ versions: { min: 9, max: 9 } }],
  });
});
