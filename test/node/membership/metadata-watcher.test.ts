import { expect, it } from 'vitest';
import { NO_ADDRESSES } from '../../../src/api/status.js';
import { MetadataState } from '../../../src/cluster/metadata/metadata-state.js';
import { MetadataWatcher } from '../../../src/node/membership/metadata-watcher.js';
import { newMetadata } from '../../cluster/metadata/support.js';
import { manualClock } from '../../support/manual-clock.js';

/** Watches from node 9 a cluster whose only other node is 2. */
function setup(listed: string | null, peer: string | null = 'old:1') {
  const clock = manualClock();
  const metadata = newMetadata();
  const nodes = [{ ...metadata.nodes[0]!, id: 2, addresses: { ...NO_ADDRESSES, peer } }];
  const meta = new MetadataState({ ...metadata, nodes });
  const ignore = () => undefined;
  const raftStore = {
    heartbeats: { expectNode: ignore, setPeers: ignore, setCordoned: ignore },
    setDesiredState: ignore,
  };
  const context = {
    self: 9,
    nodeOptions: { bootstrap: listed === null ? null : new Map([[2, listed]]) },
    dataDir: { identity: {}, update: async () => undefined },
  };
  const seen = { up: false, dialed: [] as (string | undefined)[] };
  const transport = {
    connected: () => seen.up,
    setPeers: (peers: Map<number, string>) => seen.dialed.push(peers.get(2)),
  };
  const cluster = { clock, meta, raftStore };
  const watcher = new MetadataWatcher(context as never, cluster as never, transport as never);
  const redialAfter = (ms: number) => {
    clock.advance(ms);
    watcher.maybeRedial();
  };
  return { seen, redialAfter, changeMetadata: () => meta.adopt(meta.metadata) };
}

it('alternates between both addresses of an unreachable peer', () => {
  const { seen, redialAfter, changeMetadata } = setup('new:1');
  redialAfter(0);
  expect(seen.dialed).toEqual(['old:1']);
  redialAfter(3_000);
  redialAfter(0);
  expect(seen.dialed).toEqual(['old:1', 'new:1']);
  redialAfter(3_000);
  expect(seen.dialed).toEqual(['old:1', 'new:1', 'old:1']);
  seen.up = true;
  redialAfter(3_000);
  expect(seen.dialed).toHaveLength(3);
  changeMetadata();
  expect(seen.dialed).toEqual(['old:1', 'new:1', 'old:1', 'old:1']);
});

it.each([null, 'old:1'])('uses the registered address if the listed one is %s', (listed) => {
  const { seen, redialAfter, changeMetadata } = setup(listed);
  redialAfter(3_000);
  expect(seen.dialed).toEqual(['old:1']);
  changeMetadata();
  expect(seen.dialed).toEqual(['old:1', 'old:1']);
});

it('does not dial a node that has registered no address', () => {
  const { seen, redialAfter } = setup('new:1', null);
  redialAfter(3_000);
  expect(new Set(seen.dialed)).toEqual(new Set([undefined]));
});
