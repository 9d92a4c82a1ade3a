import { expect, it } from 'vitest';
import { gainsFromSharding, mostlySpansShards } from '../../../src/cluster/balancer/workload.js';
import { SpanSampler } from '../../../src/cluster/router/span-sampler.js';
import { commandRequest, groupRequest, type Request } from '../../../src/kv/request.js';
import { shardId } from '../../../src/shard/ids.js';

const COMMAND = commandRequest({ name: 'get', database: 0, args: [Buffer.from('k')] });
const PIPELINE = groupRequest(Array(16).fill(COMMAND));
const IDLE = { requests: 0, followingRequests: 0, cpuPercent: 0, waitPercent: 0, cpuCores: 1 };

/** Classifies a load in which every tenth request is `request`, and the others have one key. */
function classify(request: Request, buckets: readonly number[]) {
  const sampler = new SpanSampler((bucket) => shardId(bucket < 128 ? 1 : 2));
  for (let i = 0; i < 10_000; i++) {
    if (i % 10 === 0) sampler.record(request, buckets);
    else sampler.record(COMMAND, []);
  }
  const loads = [{ ...IDLE, commands: sampler.counts }];
  return { gains: gainsFromSharding(loads), spans: mostlySpansShards(loads) };
}

it('weighs a request by its commands', () => {
  expect(classify(COMMAND, [1, 200])).toEqual({ gains: true, spans: false });
  expect(classify(PIPELINE, [1])).toEqual({ gains: true, spans: false });
  expect(classify(PIPELINE, [1, 2])).toEqual({ gains: false, spans: false });
  expect(classify(PIPELINE, [1, 200])).toEqual({ gains: false, spans: true });
});
