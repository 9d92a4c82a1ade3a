import { expect, it } from 'vitest';
import { TokenCodec, type WatchState } from '../../../src/cluster/watch/token.js';
import { toSelectorId } from '../../../src/kv/watch/selector.js';

const request = { database: 0, key: Buffer.from('app:'), isPrefix: true };
const codec = new TokenCodec('cluster', toSelectorId(request));
const state: WatchState = {
  registeredAt: 1_800_000_000_000,
  isSyncing: true,
  cursors: [
    { first: 0, last: 99, position: { revision: 2 ** 40, offset: 513 }, scanFrom: null },
    { first: 100, last: 255, position: { revision: 1, offset: 0 }, scanFrom: 'app:\xff\0' },
  ],
};
const token = codec.encode(state);
const INVALID = expect.objectContaining({ code: 'WATCH_TOKEN_INVALID' });

it('round-trips through a short, URL-safe string', () => {
  expect(token).toMatch(/^\w[\w-]{0,70}$/);
  expect(codec.decode(token)).toEqual(state);
});

it('rejects every truncated or mistyped token', () => {
  for (let i = 0; i < token.length; i++) {
    const typo = token.slice(0, i) + (token[i] === 'A' ? 'B' : 'A') + token.slice(i + 1);
    expect(() => codec.decode(typo)).toThrow(INVALID);
    expect(() => codec.decode(token.slice(0, i))).toThrow(INVALID);
  }
});

it('rejects a token with a valid checksum that does not cover each bucket once', () => {
  const [low, high] = [state.cursors[0]!, state.cursors[1]!];
  for (const cursors of [[low], [low, low, high], [low, high, high]])
    expect(() => codec.decode(codec.encode({ ...state, cursors }))).toThrow(INVALID);
});

it.each([{ database: 1 }, { isPrefix: false }, { key: Buffer.from('app') }])(
  'rejects the token for a watch with %o',
  (change) => {
    expect(() =>
      new TokenCodec('cluster', toSelectorId({ ...request, ...change })).decode(token),
    ).toThrow(INVALID);
  },
);

it('recognizes a token from another cluster', () => {
  expect(() => new TokenCodec('other', toSelectorId(request)).decode(token)).toThrow(
    expect.objectContaining({ code: 'WATCH_TOKEN_FOREIGN' }),
  );
});
