import { systemClock } from '../../../../src/common/clock.js';
import { type NodeId, nodeId } from '../../../../src/common/ids.js';
import type { GrpcTransport } from '../../../../src/rpc/transport/grpc-transport.js';
import { DEFAULT_TRANSPORT_LIMITS } from '../../../../src/rpc/transport/limits.js';
import { MemoryNetwork } from '../../../../src/rpc/transport/memory-network.js';
import type { Transport } from '../../../../src/rpc/transport/transport.js';
import { openNode } from '../harness.js';
import { type Fixture, transportConformance } from './transport.js';

function memoryFixture(): Fixture {
  const network = new MemoryNetwork();
  const open = new Map<NodeId, Transport>();
  return {
    async open(id, boot, handler) {
      const transport = network.open({
        self: nodeId(id),
        bootId: `boot-${id}-${boot}`,
        handler,
        limits: DEFAULT_TRANSPORT_LIMITS,
        clock: systemClock,
      });
      open.set(nodeId(id), transport);
      return transport;
    },
    addresses: () => new Map([...open.keys()].map((id) => [id, `memory:${id}`])),
    end: async () => void (await Promise.all([...open.values()].map((each) => each.close()))),
  };
}

function grpcFixture(): Fixture {
  const open = new Map<NodeId, GrpcTransport>();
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

transportConformance('memory', memoryFixture);
transportConformance('gRPC', grpcFixture);
