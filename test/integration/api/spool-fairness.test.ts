/** Unread replies must not take the room of other clients' replies. */
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { ReplySpool } from '../../../src/redis/connection/spool.js';
import { nodeDiskSpaceFs } from '../../../src/storage/disk-space.js';
import { RespClient } from '../../redis/support/resp-client.js';
import { useNode } from './support.js';

const MIB = 2 ** 20;
const RESERVE_BYTES = 256 * MIB;

beforeAll(() => {
  vi.spyOn(nodeDiskSpaceFs, 'freeBytes').mockResolvedValue(RESERVE_BYTES + 65 * MIB);
});
const node = useNode({
  engine: 'level',
  memory: 400 * MIB,
  diskReserveBytes: RESERVE_BYTES,
});
afterAll(() => void vi.restoreAllMocks());

async function open(user?: string): Promise<RespClient> {
  const client = (await RespClient.connect(node.redis)).failAfter(60_000);
  onTestFinished(() => client.close());
  if (user !== undefined) expect(await client.call('AUTH', user, 'any')).toBe('+OK');
  return client;
}

it("serves a large read while another user's unread replies fill the spool", async () => {
  await (await open()).call('ACL', 'SETUSER', 'admin', 'on', 'nopass', '~*', '&*', '+@all');
  const admin = await open('admin');
  await admin.call('ACL', 'SETUSER', 'reader', 'on', 'nopass', '~*', '+@read');
  await admin.call('SET', 'k', Buffer.alloc(MIB, 'v'));
  const mget = ['MGET', ...Array<string>(32).fill('k')];

  const [reads, closes] = [
    vi.spyOn(ReplySpool.prototype, 'read'),
    vi.spyOn(ReplySpool.prototype, 'close'),
  ];
  const sentOrRefused = () => new Set([...reads.mock.contexts, ...closes.mock.contexts]).size;
  for (let count = 1; count <= 6; count++) {
    const reader = await open('reader');
    reader.socket.pause();
    reader.send(`${mget.join(' ')}\r\n`);
    await expect.poll(sentOrRefused, { timeout: 60_000 }).toBeGreaterThanOrEqual(count);
  }
  expect(closes).toHaveBeenCalled();
  const clients = await admin.call('CLIENT', 'LIST');

  // With as many keys, the last part would tie with one unread reply, and the requester loses a tie.
  const reply = await admin.callWithArgs(mget.slice(0, -1));
  expect(Array.isArray(reply) ? reply.length : reply).toBe(31);
  expect(clients).toMatch(/omem=3\d{7} .*user=reader/);
});
