import type { Transport } from '../../../../src/rpc/transport/transport.js';
import { type NodeId, nodeId } from '../../../../src/shard/ids.js';
import { openNode } from '../harness.js';
import { type Fixture, transportConformance } from './transport.js';

function grpcFixture(): Fixture {
  const open = new Map<NodeId, Transport>();
  return {
    async open(id, boot, handler) {
      const { transport } = await openNode({ id, boot, handler });
      open.set(nodeId(id), transport);
      return transport;
    },
    addresses: () => new Map([...open].map(([id, { address }]) => [id, address])),
    end: async () => void (await Promise.all([...open.values()].map((each) => each.close()))),
  };
}

transportConformance('gRPC', grpcFixture);
