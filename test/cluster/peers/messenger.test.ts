import { describe, expect, it, vi } from 'vitest';
import { ErrorReporter } from '../../../src/cluster/error-reporter.js';
import { jsonCodec, Messenger, methodId } from '../../../src/cluster/peers/messenger.js';
import { definePeerMethods, type LocalNode } from '../../../src/cluster/peers/peer-rpc.js';
import { AssertionError } from '../../../src/common/assert.js';
import { RkvError } from '../../../src/common/errors.js';
import { silentLogger } from '../../../src/common/logging/logger.js';
import { nodeId } from '../../../src/shard/ids.js';
import { manualClock } from '../../support/manual-clock.js';

/** Two nodes that share a log. Calls never time out, so one without a response hangs the test. */
function connect() {
  const clock = manualClock();
  const logger = { ...silentLogger, warn: vi.fn(), error: vi.fn() };
  const onFatal = vi.fn();
  const create = (node: number) =>
    new Messenger(
      nodeId(node),
      {
        call: (to, method, body) => new Promise((done) => nodes[to - 1]!.serve(method, body, done)),
      },
      new ErrorReporter(clock, logger, onFatal),
    );
  const nodes: [Messenger, Messenger] = [create(1), create(2)];
  return { nodes, clock, logger, onFatal };
}

it('calls the handler of the addressed node, which may be the caller', async () => {
  const [greet] = connect().nodes.map((messenger) =>
    messenger.define('greet', 'json', ({ name }: { name: string }) =>
      Promise.resolve(`${name} reached ${messenger.node}`),
    ),
  );
  expect(await greet!(nodeId(1), { name: 'a' })).toBe('a reached 1');
  expect(await greet!(nodeId(2), { name: 'b' })).toBe('b reached 2');
});

const throwing = (error: Error) => (): number => {
  throw error;
};
const rejecting = (error: Error) => (): Promise<number> => Promise.reject(error);

describe.each([
  ['throws', throwing],
  ['rejects', rejecting],
])('a handler that %s', (_, failWith) => {
  function define(error: Error) {
    const { nodes, ...rest } = connect();
    const [call] = nodes.map((node) =>
      node.define<null, number>('work', 'binary', failWith(error)),
    );
    return { call: (to: number) => call!(nodeId(to), null), ...rest };
  }

  it.each([new TypeError('a bug'), new RkvError('NO_LEADER', 'the leader has changed')])(
    'answers and logs $message, and the node goes on',
    async (error) => {
      const { call, clock, logger, onFatal } = define(error);
      for (let i = 0; i < 100; i++) expect(await call(2)).toBeUndefined();
      clock.advance(60_000);
      expect(logger.warn.mock.calls).toEqual([
        [{ error: expect.stringContaining(error.message) }, 'peer method work failed'],
        [expect.objectContaining({ more: 99 }), 'peer method work failed'],
      ]);
      expect(onFatal).not.toHaveBeenCalled();
    },
  );

  it('stops the node after a failed assertion', async () => {
    const error = new AssertionError('broken');
    const { call, logger, onFatal } = define(error);
    expect(await call(2)).toBeUndefined();
    expect(onFatal).toHaveBeenCalledExactlyOnceWith(error);
    expect(logger.error).toHaveBeenCalledWith({ error: error.stack }, 'peer method work failed');
  });

  it('does so too if the node has called itself', async () => {
    const error = new AssertionError('broken');
    const { call, onFatal } = define(error);
    await expect(call(1)).rejects.toBe(error);
    expect(onFatal).toHaveBeenCalledExactlyOnceWith(error);
  });
});

it('answers an unknown method with an error', async () => {
  const [caller] = connect().nodes;
  expect(await caller.define('unknown', 'binary', () => 1)(nodeId(2), null)).toBeUndefined();
});

it.each(['request', 'response'])('logs a malformed %s, and survives it', async (part) => {
  const { nodes, logger, onFatal } = connect();
  const broken = { ...jsonCodec(), decode: throwing(new AssertionError('malformed')) };
  const [requests, responses] = part === 'request' ? [broken, jsonCodec()] : [jsonCodec(), broken];
  const [call] = nodes.map((node) => node.define('work', { requests, responses }, () => 1));
  expect(await call!(nodeId(2), null)).toBeUndefined();
  expect(logger.warn).toHaveBeenCalledOnce();
  expect(onFatal).not.toHaveBeenCalled();
});

it('refuses two methods with the same number', () => {
  const [messenger] = connect().nodes;
  messenger.define('twice', 'binary', () => 1);
  expect(() => messenger.define('twice', 'binary', () => 2)).toThrow('already in use');
});

it.each([
  'reportDigest',
  'quarantine',
  'requestSnapshot',
  'notifyRemoved',
  'queryRemoved',
  'queryApplied',
  'transfer',
])('rejects an undecodable request from a newer build: %s', (name) => {
  const [messenger] = connect().nodes;
  const local = vi.fn<() => LocalNode>();
  const respond = vi.fn();
  definePeerMethods(messenger, { request: vi.fn() }, local);
  for (const bytes of [[], [123, 99, 200]])
    messenger.serve(methodId(name), Buffer.from(bytes), respond);
  expect(local).not.toHaveBeenCalled();
  expect(respond.mock.calls).toMatchObject([[{ length: 0 }], [{ length: 0 }]]);
  messenger.serve(methodId(name), Buffer.from('[]'), respond);
  expect(local).toHaveBeenCalledOnce();
});
