/** Errors in peer handlers and periodic tasks: which are logged, and which stop a node. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { Messenger, methodId } from '../../../src/cluster/peers/messenger.js';
import { AssertionError } from '../../../src/common/assert.js';
import { nodeId } from '../../../src/shard/ids.js';
import { command } from './client.js';
import { Scenario } from './scenario.js';

async function open() {
  const lines: string[] = [];
  const scenario = await Scenario.open({
    options: { balanceMs: 500 },
    watcher: { onLog: (_node, text) => void lines.push(text) },
  });
  return { scenario, lines };
}

/** Sends raw bytes from node 1 to node 2. Returns the response, or null if there is none. */
async function callNode2(scenario: Scenario, name: string, body: Uint8Array) {
  const { process, transport } = scenario.node(1).running!;
  let response: Uint8Array | null | undefined;
  process.receive('request', () =>
    transport!.request(nodeId(2), methodId(name), body, 5000, (error, bytes) => {
      response = error === null ? bytes : null;
    }),
  );
  await scenario.until(`${name} returns`, () => response !== undefined);
  return response;
}

it('a node answers malformed calls of every method, and keeps serving', async () => {
  const handle = vi.spyOn(Messenger.prototype, 'handle');
  onTestFinished(() => handle.mockRestore());
  const { scenario, lines } = await open();
  const names = new Set(handle.mock.calls.map(([name]) => name));
  // The first two cannot be decoded. Others decode to a value of the wrong type.
  const bodies = ['', '\xff\xff', 'null', '7', '{}', '[[]]', '\0', '\x01\x01'];
  for (const name of names) {
    for (const body of bodies)
      expect(await callNode2(scenario, name, Buffer.from(body, 'latin1')), name).not.toBeNull();
    const message = `a peer sent a malformed call of ${name}`;
    expect(lines.filter((line) => line === message)).toHaveLength(1);
  }
  expect(await scenario.execute(command('set', 'k', 'v'), scenario.node(2))).toBe('OK');
  expect(scenario.cluster.nodes.map(({ lastError }) => lastError)).toEqual([null, null, null]);
});

it('a failed assertion in an asynchronous handler stops only its node', async () => {
  const { scenario } = await open();
  const node = scenario.node(2);
  node.expectedFatalErrors.add('INTERNAL');
  node.running!.raftStore!.followerAcks.poll = () => Promise.reject(new AssertionError('broken'));
  await callNode2(scenario, 'followerAcks', Buffer.from('{}'));
  await scenario.until('node 2 exits', () => node.lastError !== null);
  expect(node.lastError).toMatchObject({ code: 'INTERNAL', message: 'broken' });
  expect(await scenario.execute(command('set', 'k', 'v'), scenario.node(1))).toBe('OK');
});
