import { expect, it } from 'vitest';
import { BufferedTxn } from '../../../src/kv/execution/buffered-txn.js';
import { MemoryKeyspace } from '../support/memory-keyspace.js';

it('refuses a feature until the cluster version has reached its gate', () => {
  const keyspace = new MemoryKeyspace();
  const useFeature = () => new BufferedTxn(keyspace, 0).requireClusterVersion(14, 'the feature');
  keyspace.clusterVersion = 13;
  expect(useFeature).toThrow('the feature needs cluster version 14, but the cluster is at 13');
  keyspace.clusterVersion = 14;
  expect(useFeature).not.toThrow();
});
