/** The standard gRPC health check, which needs no credentials. */
import { RkvError } from '../common/errors.js';
import { passThrough } from '../rpc/codec/wire.js';
import { openChannel } from './connection.js';
import { resolveTls } from './security.js';
import type { ConnectOptions } from './types.js';

/** `HealthCheckResponse { status: SERVING }`, from grpc/health/v1/health.proto. */
const SERVING = Buffer.from([0x08, 0x01]);

/** Resolves once the node knows a leader for every shard. Rejects with `NOT_READY` otherwise. */
export async function waitUntilHealthy(
  endpoint: string,
  tls: ConnectOptions['tls'],
  timeoutMs: number,
): Promise<void> {
  const channel = openChannel(endpoint, { tls: resolveTls(tls) });
  const updates = channel.makeServerStreamRequest(
    '/grpc.health.v1.Health/Watch',
    passThrough,
    passThrough,
    Buffer.alloc(0),
    { deadline: Date.now() + timeoutMs },
  );
  try {
    await new Promise<void>((resolve, reject) => {
      const fail = () =>
        reject(new RkvError('NOT_READY', 'the node does not report itself healthy'));
      updates.on('error', fail).on('end', fail);
      updates.on('data', (update: Buffer) => update.equals(SERVING) && resolve());
    });
  } finally {
    updates.cancel();
    channel.close();
  }
}
