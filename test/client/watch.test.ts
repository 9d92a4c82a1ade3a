/** The watch iterator against real gRPC servers with scripted event sources. */
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import type { WatchKeyEvent, WatchSource } from '../../src/api/watch.js';
import { RkvError } from '../../src/common/errors.js';
import { manualClock } from '../support/manual-clock.js';
import { cleanUpAfterEach, connectTo, fakeNode, until } from './support/harness.js';

cleanUpAfterEach();

const put = (revision: number, value = Buffer.alloc(0)): WatchKeyEvent => ({
  type: 'put',
  key: Buffer.from('k'),
  revision,
  valueType: 'string',
  value,
  isValueOmitted: false,
  isInitial: false,
  token: String(revision),
});

/** Serves the revisions after the resume token up to `last`, and then fails or idles. */
const serveUpTo = (last: number, error?: RkvError): WatchSource['watch'] =>
  async function* ({ resumeToken = '0' }, signal) {
    yield { type: 'created', token: resumeToken };
    for (let revision = Number(resumeToken) + 1; revision <= last; revision++) yield put(revision);
    if (error) throw error;
    if (!signal.aborted) await once(signal, 'abort');
  };

it('resumes on the next node after a retryable error', async () => {
  const failing = await fakeNode({ watch: serveUpTo(2, new RkvError('NO_LEADER', 'isolated')) });
  const client = await connectTo([failing, await fakeNode({ watch: serveUpTo(4) })]);
  const events = await Readable.from(client.watch({ key: 'k' }))
    .take(4)
    .toArray();
  expect(events).toEqual([put(1), put(2), put(3), put(4)]);
});

it('delivers every event before a fatal error, which has the last token', async () => {
  const node = await fakeNode({ watch: serveUpTo(5000, new RkvError('WATCH_LAGGED', 'behind')) });
  const events = (await connectTo([node])).watch({ key: 'k' });
  for (let revision = 1; revision <= 5000; revision++)
    expect((await events.next()).value?.revision).toBe(revision);
  await expect(events.next()).rejects.toMatchObject({
    code: 'WATCH_LAGGED',
    details: { resumeToken: '5000' },
  });
});

it('gives up on a watch that cannot be established', async () => {
  const node = await fakeNode();
  const clock = manualClock(undefined, setImmediate);
  const client = await connectTo([node], { timeoutMs: 1000, clock });
  await node.close();
  const onRetry = () => clock.defer(() => clock.advance(500));
  await expect(client.watch({ key: 'k', onRetry }).next()).rejects.toMatchObject({
    code: 'UNREACHABLE',
  });
});

it('applies back-pressure, and resumes after being disconnected for not reading', async () => {
  let produced = 0;
  let wasDisconnected = false;
  const node = await fakeNode({
    limits: { stallTimeoutMs: 300 },
    async *watch({ resumeToken = '0' }) {
      try {
        for (produced = Number(resumeToken); ;) yield put(++produced, Buffer.alloc(64 * 1024));
      } finally {
        wasDisconnected = true;
      }
    },
  });
  const events = (await connectTo([node])).watch({ key: 'k' });
  await events.next();
  await until(() => wasDisconnected);
  expect(produced).toBeLessThan(300);
  for (let revision = 2; revision <= 400; revision++)
    expect((await events.next()).value?.revision).toBe(revision);
});

it.each(['abort', 'close', 'return'])(
  'ends more watches than a connection holds on %s',
  async (how) => {
    const signals: AbortSignal[] = [];
    const node = await fakeNode({
      watch(request, signal) {
        signals.push(signal);
        return serveUpTo(2)(request, signal);
      },
    });
    const client = await connectTo([node]);
    const controllers = Array.from({ length: 120 }, () => new AbortController());
    const watches = controllers.map(({ signal }) => client.watch({ key: 'k', signal }));
    await Promise.all(watches.map((watch) => watch.next()));
    if (how === 'close') await client.close();
    else if (how === 'abort') for (const controller of controllers) controller.abort();
    else for (const watch of watches) await watch.return();
    await until(() => signals.every(({ aborted }) => aborted));
    for (const watch of watches) expect((await watch.next()).done).toBe(true);
  },
);

it.each([
  [{}, /exactly one/],
  [{ key: 'k', prefix: '' }, /exactly one/],
  [{ key: 'k', resume: '1' }, /no option 'resume'/],
  [{ key: 'k', resumeToken: '' }, /non-empty/],
  [{ key: 'k', database: 255 }, /0 to 15/],
])('rejects %j', async (options, message) => {
  const client = await connectTo([await fakeNode()]);
  await expect(async () => client.watch(options).next()).rejects.toThrow(message);
});
