/**
 * A hostile gRPC client against a real node's session table, at its real limits.
 *
 * @module-tag nightly
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { expect, it, onTestFinished } from 'vitest';
import { type Command, LINEARIZABLE } from '../../src/api/request.js';
import { connect } from '../../src/client/connect.js';
import { openChannel } from '../../src/client/connection.js';
import { loginInterceptors } from '../../src/client/security.js';
import { RkvError } from '../../src/common/errors.js';
import { epochMs } from '../../src/common/time.js';
import { startNode } from '../../src/embedded.js';
import { SESSION_LIMITS } from '../../src/kv/sessions/sessions.js';
import { KV_SESSION_PATH } from '../../src/rpc/codec/client/admin.js';
import { encodeClientFrame } from '../../src/rpc/codec/client/request.js';
import { readServerFrame } from '../../src/rpc/codec/client/response.js';
import { useSandbox, waitFor } from '../integration/support.js';
import { command } from '../kv/support/memory-keyspace.js';

const password = 'secret';
const sandbox = useSandbox('all');
const identity = (bytes: Buffer) => bytes;
const newSession = () => randomBytes(16).toString('latin1');

/** Returns a function that sends `count` requests in each session, and lists distinct results. */
function openStream(address: string, user: string) {
  const channel = openChannel(address, {
    interceptors: loginInterceptors({ endpoints: [address], user, password }),
  });
  const call = channel.makeBidiStreamRequest(KV_SESSION_PATH, identity, identity);
  call.on('error', () => undefined);
  onTestFinished(() => channel.close());
  const results: string[] = [];
  call.on('data', (frame: Buffer) =>
    readServerFrame(frame, {
      onResponse: (_id, reply) => results.push(reply instanceof RkvError ? reply.code : `${reply}`),
      onTopology: () => undefined,
      onClusterTime: () => undefined,
    }),
  );
  return async (request: Command, sessions: readonly string[], time: number, count = 1) => {
    const requests = Array.from({ length: count }, (_, i) => ({
      id: i + 1,
      command: request,
      sequence: i + 1,
      ackWatermark: 1,
      firstAttemptAt: epochMs(time),
      timeoutMs: 30_000,
      read: LINEARIZABLE,
    }));
    for (const session of sessions) call.write(encodeClientFrame(session, requests));
    while (results.length < sessions.length * count) await once(call, 'data');
    return [...new Set(results.splice(0))];
  };
}

it("a flood of future-dated sessions affects neither other users' writes nor their retries", async () => {
  const adminPasswordFile = sandbox.path('password');
  await writeFile(adminPasswordFile, password);
  const [any, off] = ['127.0.0.1:0', 'off'];
  const node = await startNode({
    options: {
      listenGrpc: any,
      listenPeer: any,
      listenHttp: off,
      listenRedis: off,
      listenRedisCluster: off,
      listenSentinel: off,
      dataDir: sandbox.path('node'),
      replicas: 1,
      // Keyless requests and the key `b` go to the first shard, which has a quarter of the limits.
      shards: 4,
      adminPasswordFile,
    },
  });
  onTestFinished(() => node.stop());
  const address = node.addresses.grpc!;
  const client = await waitFor('the login', () => connect({ endpoints: [address], password }));
  onTestFinished(() => client.close());
  await client.admin.users.add('idle', { password });
  await client.admin.users.add('reader', { password, rights: ['read'] });
  await client.set('b', '0');

  const [incr, emptyExec] = [command('incr', 'b'), command('rkv.exec', 0)];
  const [session, startedAt] = [newSession(), Date.now()];
  const future = startedAt + 300_000;
  const admin = openStream(address, 'admin');
  expect(await admin(incr, [session], startedAt)).toEqual(['1']);
  expect(await openStream(address, 'idle')(emptyExec, [session], future)).toEqual(['NOT_ALLOWED']);

  const reader = openStream(address, 'reader');
  const flood = () => reader(emptyExec, Array.from({ length: 32 }, newSession), future, 128);
  for (let sent = 0; sent <= SESSION_LIMITS.maxRecords / 4; sent += 32 * 128) await flood();
  expect(await flood()).toEqual(['OVERLOADED']);
  expect(await admin(incr, [session], startedAt)).toEqual(['1']);
  expect(await admin(incr, [newSession()], Date.now())).toEqual(['2']);
}, 180_000);
