/**
 * Malformed admin requests from third-party clients must get the error trailer of
 * proto/admin.proto.
 */
import { Client, credentials, type ServiceError, status } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ADMIN_METHODS, ERROR_TRAILER } from '../../../src/rpc/codec/client/admin.js';
import { decodeError } from '../../../src/rpc/codec/client/error.js';
import { type FakeNode, startFakeNode } from '../../client/support/fake-node.js';

let node: FakeNode;
let client: Client;

beforeAll(async () => {
  node = await startFakeNode();
  client = new Client(node.address, credentials.createInsecure());
});

afterAll(async () => {
  client.close();
  await node.close();
});

const identity = (bytes: Buffer): Buffer => bytes;

function call(name: keyof typeof ADMIN_METHODS, request: Buffer): Promise<ServiceError | Buffer> {
  const { path } = ADMIN_METHODS[name];
  return new Promise((resolve) => {
    client.makeUnaryRequest(path, identity, identity, request, (error, reply) =>
      resolve(error ?? (reply as Buffer)),
    );
  });
}

/** A message whose first field is this text. */
const json = (text: string): Buffer =>
  Buffer.concat([Buffer.from([0x0a, text.length]), Buffer.from(text)]);

it.each([
  ['balance', 'half a document', json('{"verb":')],
  ['balance', 'null', json('null')],
  ['balance', 'a number', json('7')],
  ['balance', 'nothing', Buffer.alloc(0)],
  ['startJob', 'plain text', json('split 4')],
  ['startJob', 'null', json('null')],
  ['startJob', 'no job', json('{"request":"r","job":null,"timeoutMs":1}')],
  ['status', 'a number that is cut off', Buffer.from([0x08])],
  ['watchJob', 'a field that is cut off', Buffer.from([0x0a, 0x7f])],
] as const)('%s with %s fails with a usage error', async (name, _what, request) => {
  const error = (await call(name, request)) as ServiceError;
  expect(error.code).toBe(status.INVALID_ARGUMENT);
  const [trailer] = error.metadata.get(ERROR_TRAILER);
  expect(decodeError(trailer as Buffer)).toMatchObject({ code: 'USAGE', kind: 'usage' });
});

it('serves a well-formed request', async () => {
  const reply = await call('balance', json('{"verb":"pause","timeoutMs":1000}'));
  expect(ADMIN_METHODS.balance.response.decode(reply as Buffer)).toMatchObject({ paused: true });
});
