/** Scans page by page over the real store: every key of the range once, in byte order. */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { asBuffer } from '../../src/common/bytes.js';
import { getSpec, mergeReplies } from '../../src/common/commands/route.js';
import type { Epoch, LogIndex, Term } from '../../src/common/ids.js';
import type { Command } from '../../src/common/request.js';
import { prefixEnd } from '../../src/kv/scan.js';
import { createStateMachine, type ShardStateMachine } from '../../src/kv/state-machine.js';
import { encodeEntry } from '../../src/rpc/codec/entry/codec.js';
import { descriptorAt, openState } from '../storage/store/helpers.js';
import { descriptorWith } from '../support/descriptor.js';
import { at, bytes, command, session } from './driver.js';

const TIME = at(1_000_000);

async function set(
  machine: ShardStateMachine,
  keys: readonly Uint8Array[],
  makeCommand = (key: Uint8Array): Command => command('set', key, 'v'),
): Promise<void> {
  const index = (machine.state.descriptor.applied.index + 1) as LogIndex;
  const commands = keys.map((key, i) => ({
    command: makeCommand(key),
    requestId: {
      session: session('s'),
      sequence: index * 1000 + i,
      ackWatermark: 1,
      firstAttemptAt: TIME,
    },
    rangeEpoch: 1 as Epoch,
  }));
  const entry = {
    index,
    term: 1 as Term,
    kind: 'normal' as const,
    bytes: encodeEntry({ kind: 'commands', timestamp: TIME, commands }),
  };
  await machine.prefetch(entry);
  machine.apply(entry);
}

const key = fc.oneof(
  fc.uint8Array({ maxLength: 3 }),
  fc.array(fc.constantFrom(0, 97, 98, 255), { maxLength: 3 }).map((list) => Uint8Array.from(list)),
);

const scanOptions = fc.record({
  from: key,
  to: key,
  prefix: fc.option(key),
  reverse: fc.boolean(),
  limit: fc.integer({ min: 1, max: 5 }),
});

describe('scan', () => {
  it('finds the end of a prefix', () => {
    expect(prefixEnd(bytes('ab'))).toEqual(Buffer.from('ac'));
    expect(prefixEnd(bytes('a\xff\xff'))).toEqual(Buffer.from('b'));
    expect(prefixEnd(bytes('\xff'))).toBeNull();
    expect(prefixEnd(bytes(''))).toBeNull();
  });

  it('reports the type of non-string keys, with and without values', async () => {
    const { state: node } = await openState();
    const descriptor = descriptorAt(node.allocatePrefix());
    const state = node.create({ ...descriptor, applied: descriptorWith().applied });
    const machine = await createStateMachine({ state });
    await set(machine, [bytes('a'), bytes('c')]);
    await set(machine, [bytes('b')], (key) => command('hset', key, 'field', 'v'));
    for (const flushed of [false, true]) {
      if (flushed) await node.flush();
      for (const tokens of [[], ['KEYSONLY']]) {
        const result = await machine.read(command('scan', '', '', ...tokens), TIME, false);
        const reply = result.kind === 'reply' ? result.reply : null;
        const items = reply?.kind === 'page' ? reply.items : [];
        const value = tokens.length === 0 ? 'v' : '';
        expect(items.map((item) => [`${asBuffer(item.value)}`, item.type])).toEqual([
          [value, undefined],
          ['', 'hash'],
          [value, undefined],
        ]);
      }
    }
    await node.close();
  });

  it('pages through exactly the keys of its range', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.array(key, { maxLength: 12 }),
        fc.array(key, { maxLength: 12 }),
        scanOptions,
        async (flushed, fresh, { from, to, prefix, reverse, limit }) => {
          const { state: node } = await openState();
          const descriptor = descriptorAt(node.allocatePrefix());
          const state = node.create({ ...descriptor, applied: descriptorWith().applied });
          const machine = await createStateMachine({ state });
          await set(machine, flushed);
          await node.flush();
          await set(machine, fresh);
          const tokens = [
            ...(reverse ? ['REVERSE'] : []),
            ...(prefix === null ? [] : ['PREFIX', prefix]),
          ];
          const seen: string[] = [];
          let cursor: Uint8Array | null = null;
          for (let round = 0; round < 50; round++) {
            const after: readonly (string | Uint8Array)[] =
              cursor === null ? [] : ['CURSOR', cursor];
            const scan = command('scan', from, to, 'LIMIT', limit, ...tokens, ...after);
            const result = await machine.read(scan, TIME, false);
            if (result.kind !== 'reply') throw new Error(result.kind);
            const parts = [{ reply: result.reply, positions: null }];
            const page = mergeReplies(getSpec(scan), scan, parts);
            if (page.kind !== 'page') throw new Error(page.kind);
            expect(page.items.length).toBeLessThanOrEqual(limit);
            seen.push(...page.items.map((item) => asBuffer(item.key).toString('hex')));
            cursor = page.next;
            if (cursor === null) break;
          }
          const all = [...flushed, ...fresh].map((item) => asBuffer(item));
          const expected = all
            .filter((item) => item.compare(from) >= 0)
            .filter((item) => to.length === 0 || item.compare(to) < 0)
            .filter((item) => prefix === null || item.subarray(0, prefix.length).equals(prefix))
            .sort((a, b) => (reverse ? -1 : 1) * a.compare(b))
            .map((item) => item.toString('hex'));
          expect(seen).toEqual([...new Set(expected)]);
          await node.close();
        },
      ),
      { numRuns: 100 },
    );
  });
});
