import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { LINEARIZABLE, type RequestId } from '../../src/api/request.js';
import type { Authority, Routed, RoutedResponse } from '../../src/cluster/router/types.js';
import { RkvError } from '../../src/common/errors.js';
import type { MonoMs } from '../../src/common/time.js';
import { commandRequest, commandsOf } from '../../src/kv/request.js';
import { WriteFence } from '../../src/server/write-fence.js';
import { manualClock } from '../support/manual-clock.js';

function setUp() {
  const clock = manualClock();
  const held: { routed: Routed; done(response: RoutedResponse): void }[] = [];
  const router = new WriteFence(clock).guard({
    execute: (routed, done) => void held.push({ routed, done }),
  });
  const send = (line: string, options: Partial<Routed> = {}) => {
    const [name = '', ...args] = line.split(' ');
    const work = commandRequest({
      name,
      database: 0,
      args: args.map((arg) => Buffer.from(arg, 'latin1')),
    });
    const { requester = { hasLeft: false } } = options;
    const deadline = (clock.monotonic() + 1000) as MonoMs;
    const responses: RoutedResponse[] = [];
    router.execute(
      { work, requestId: null, read: LINEARIZABLE, deadline, requester, ...options },
      (response) => responses.push(response),
    );
    clock.runDeferred();
    return {
      requester,
      responses,
      leave: () => router.abandon(Object.assign(requester, { hasLeft: true })),
    };
  };
  const respond = (response: RoutedResponse = 'OK', index = 0): void => {
    held.splice(index, 1)[0]?.done(response);
    clock.runDeferred();
  };
  /** The last argument of each command, by request in flight. */
  const inFlight = () =>
    held.map(({ routed }) => Array.from(commandsOf(routed.work), ({ args }) => `${args.at(-1)}`));
  return { clock, held, router, send, respond, inFlight };
}

it('never applies an abandoned write after a later one, however the router reorders and fails', async () => {
  const keys = fc.subarray(['a', 'b', 'c'], { minLength: 1 });
  const step = fc.record({
    keys,
    action: fc.constantFrom('send', 'close', 'close', 'leave', 'answer'),
    pick: fc.nat(9),
    prefix: fc.nat(3),
  });
  const property = fc.property(fc.array(step, { maxLength: 40, size: 'max' }), (steps) => {
    const { held, send, respond, inFlight } = setUp();
    const writes: (ReturnType<typeof send> & { keys: string[]; after: number[] })[] = [];
    const applied: number[] = [];
    const answer = (index: number, prefix: number): void => {
      const ids = inFlight()[index]!.slice(0, prefix).map(Number);
      applied.push(...ids);
      const reply = held[index]!.routed.work.kind === 'group' ? ids : ids[0];
      respond(prefix === 0 ? new RkvError('NO_LEADER', 'no leader') : reply, index);
    };
    for (const { keys, action, pick, prefix } of steps) {
      if (action === 'leave') writes[pick % writes.length]?.leave();
      else if (action !== 'answer') {
        const after = writes.flatMap((earlier, id) =>
          earlier.requester.hasLeft && earlier.keys.some((key) => keys.includes(key)) ? [id] : [],
        );
        const write = send(`mset ${keys.map((key) => `${key} ${writes.length}`).join(' ')}`);
        writes.push({ ...write, keys, after });
        if (action === 'close') write.leave();
      } else if (held.length > 0) answer(pick % held.length, prefix);
    }
    while (held.length > 0) answer(held.length - 1, 3);
    expect(new Set(applied).size).toBe(applied.length);
    expect(writes.map(({ responses }) => responses)).toEqual(
      writes.map((_, id) => [applied.includes(id) ? id : expect.any(RkvError)]),
    );
    expect(
      applied.filter((id, at) =>
        writes[id]!.after.some((earlier) => applied.includes(earlier, at)),
      ),
    ).toEqual([]);
  });
  await fc.assert(property, { numRuns: 200 });
});

it.each([
  ['set a 1', 'del b a', 'other', true],
  ['set a 1', 'set b 1', 'same', false],
  ['set a 1', 'get a', 'same', false],
  ['flushall', 'set a 1', 'other', true],
  ['eval s 0', 'set a 1', 'same', true],
  ['eval s 0', 'set a 1', 'other', false],
  ['eval s 0', 'script|load s', 'same', false],
  ['eval s 1 {q}a', 'set {q}b 1', 'other', true],
  ['eval s 1 {q}a', 'set {r}b 1', 'same', false],
  ['eval s 1 bull:q:wait bull:q:', 'set bull:q:7:lock 1', 'same', true],
  ['eval s 1 bull:q:wait \x99bull:q:\xa0', 'eval t 1 bull:q:7', 'same', true],
  ['eval s 2 bull:q:meta bull:q:', 'del bull:q:7', 'same', true],
  ['eval s 1 bull:q:wait bull:q:', 'del bull:r:7', 'same', false],
  ['eval s 1 bull:q:wait bull:q:', 'del bull:q:7', 'other', false],
  ['eval s 2 user:1 user:2 user:1', 'del user:3', 'same', false],
  ['eval s 1 user:\xc3\xa9', 'del user:3', 'same', false],
  ['set {q}a 1', 'set {q}b 1', 'same', false],
])('orders %s and %s of the %s user: %s', (one, other, user, waits) => {
  for (const [first, second] of [
    [one, other],
    [other, one],
  ] as const) {
    const { send, held } = setUp();
    send(first, { user: 'same' }).leave();
    send(second, { user });
    expect(held).toHaveLength(waits ? 1 : 2);
  }
});

it('times out a waiting write without running it', () => {
  const { send, clock, respond, held } = setUp();
  send('set a 1').leave();
  const { responses } = send('set a 2');
  clock.advance(1000);
  respond();
  expect(responses).toMatchObject([{ code: 'TIMEOUT' }]);
  expect(held).toEqual([]);
});

it('treats an absent user as the default one', () => {
  const { send, held } = setUp();
  send('eval s 0').leave();
  send('blpop q 0', { user: 'default' });
  expect(held).toHaveLength(1);
});

it.each([
  { isPatient: true, remainingMs: 1000 },
  { isPatient: false, remainingMs: 1 },
])('leaves a write $remainingMs ms after a long wait if isPatient is $isPatient', (example) => {
  const { send, clock, respond, held } = setUp();
  send('set a 1').leave();
  send('set a 2', { requester: { hasLeft: false, isPatient: example.isPatient } }).leave();
  clock.advance(999);
  respond();
  expect(held[0]?.routed.deadline).toBe(clock.monotonic() + example.remainingMs);
});

it('suspends the timeouts of a chain of writes behind a long command', () => {
  const { send, clock, respond, held, inFlight } = setUp();
  const onLong = vi.fn();
  send('set a 1').leave();
  held[0]?.routed.onLong?.();
  send('mset a 2 b 2').leave();
  send('set b 3', { onLong });
  clock.advance(10_000);
  respond();
  respond();
  expect(inFlight()).toEqual([['3']]);
  expect(onLong).toHaveBeenCalledOnce();
});

it("keeps the order of a session's writes to a key", () => {
  const { send, respond, inFlight } = setUp();
  send('set a 1').leave();
  const session = { requester: { hasLeft: false }, requestId: {} as RequestId };
  for (const line of ['mset a 2 b 2', 'set b 3', 'set c 4']) send(line, session);
  respond();
  expect(inFlight()).toEqual([['4'], ['2'], ['3']]);
});

it.each([{ authority: {} as Authority }, { requestId: {} as RequestId }])(
  'keeps a write with its own %o out of a group',
  (options) => {
    const { send, respond, inFlight } = setUp();
    const writes = [1, 2, 3, 4].map((n) => {
      const write = send(`set a ${n}`, n === 4 ? options : {});
      write.leave();
      return write.responses;
    });
    respond();
    expect(inFlight()).toEqual([['2', '3']]);
    const unknown = new RkvError('OUTCOME_UNKNOWN', 'no answer');
    respond(unknown);
    expect(writes).toEqual([['OK'], [unknown], [unknown], []]);
  },
);

it('drops a waiting pop whose client has left', () => {
  const { send, respond, held } = setUp();
  send('rpush q x').leave();
  send('blpop q 0').leave();
  respond();
  expect(held).toEqual([]);
});

it('orders a write that arrives after its client has left from its arrival on', () => {
  const { send, router, inFlight } = setUp();
  const requester = { hasLeft: true };
  router.abandon(requester);
  send('mset c other d other');
  send('set b late', { requester });
  send('set b waiting');
  expect(inFlight()).toEqual([['other'], ['late']]);
});

it("ends each claim of a session with its write, while the session's other writes are stuck", () => {
  const { send, respond, inFlight } = setUp();
  const { requester } = send('eval s 0');
  send('set a stuck', { requester }).leave();
  send('set b other');
  respond();
  expect(inFlight()).toEqual([['stuck'], ['other']]);
});

it('does not wait for the writes that a departed client adds later', () => {
  const { send, respond, inFlight } = setUp();
  const requester = { hasLeft: true };
  send('set a 1', { requester });
  send('set a other');
  send('set a 2', { requester });
  respond();
  expect(inFlight()).toContainEqual(['other']);
});

it('reports an overdue backlog in time for the waiting write to run', () => {
  const { send, router, clock, inFlight } = setUp();
  const requester = { hasLeft: true };
  const onOverdue = () => router.abandon(requester);
  router.abandon(requester, {
    user: undefined,
    isRouted: false,
    listWrites: () => [null],
    onOverdue,
  });
  send('set a 1', { deadline: (clock.monotonic() + 5000) as MonoMs });
  clock.advance(900);
  expect(inFlight()).toEqual([]);
  clock.advance(200);
  expect(inFlight()).toEqual([['1']]);
});

it("orders a connection's write after one that it has given up on", () => {
  const { send, router, inFlight } = setUp();
  const { requester } = send('set a 1');
  router.abandon(requester);
  send('set a 2', { requester });
  expect(inFlight()).toEqual([['1']]);
});

it('audits a grouped script for the client that sent it', () => {
  const { send, respond, held, inFlight } = setUp();
  const audited: string[] = [];
  for (const client of ['a', 'b', 'c'])
    send(`eval return 1 k ${client}`, { onAudit: () => audited.push(client) }).leave();
  respond();
  expect(inFlight()).toEqual([['b', 'c']]);
  held[0]!.routed.onAudit!('flushall', false, 1);
  expect(audited).toEqual(['c']);
});
