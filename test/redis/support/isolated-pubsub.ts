import { SUPPORTED_VERSIONS } from '../../../src/api/cluster-versions.js';
import type { Messenger } from '../../../src/cluster/peers/messenger.js';
import { PubSub } from '../../../src/cluster/pubsub/pubsub.js';
import { systemClock } from '../../../src/common/clock.js';
import type { StepRunner } from '../../../src/common/steps.js';
import { MemoryBudget } from '../../../src/memory/budget.js';

/** Pub/sub for a node without peers. */
export function isolatedPubSub(messenger: Messenger, scheduler: StepRunner): PubSub {
  const deps = {
    clock: systemClock,
    messenger,
    options: { electionMs: 1000 },
    connectedPeers: () => [],
    livePeers: () => [],
    allPeers: () => [],
    isolatedMs: () => 0,
    clusterVersion: () => SUPPORTED_VERSIONS.max,
  };
  return new PubSub(deps, scheduler, new MemoryBudget());
}
