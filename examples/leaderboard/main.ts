/**
 * Serves ranks and neighbors from one large sorted set while scores change and its leader is
 * killed, then compares the set with a model.
 *
 *     npx --no-install rkv cluster run -n 3 -- npx tsx examples/leaderboard/main.ts [PLAYERS]
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Redis } from 'ioredis';
import { connect, keySlot } from 'rkv';

const RKV = fileURLToPath(new URL('../../bin/run.js', import.meta.url));
const BOARD = 'leaderboard';
/** Players per command when loading the board or reading it back. */
const PAGE_SIZE = 1000;
const LOADERS = 4;
const SESSIONS = 16;
const GAMES_PER_PHASE = 2000;
/** Players shown on each side of a player. */
const NEIGHBORS = 5;
const RANKS_CHECKED = 1000;
const RETRY_TIMEOUT_MS = 60_000;

const playerCount = Number(process.argv[2] ?? 1_000_000);
// `cluster run` sets both variables. The program must not kill a node of any other cluster.
const { REDIS_URL, RKV_ENDPOINTS } = process.env;
if (!REDIS_URL || !RKV_ENDPOINTS || !Number.isInteger(playerCount) || playerCount < SESSIONS) {
  console.error('Usage: rkv cluster run -n 3 -- npx tsx examples/leaderboard/main.ts [PLAYERS]');
  console.error(`PLAYERS must be at least ${SESSIONS}.`);
  process.exit(2);
}

/** The model: the last acknowledged score of each player. */
const scores = Array.from({ length: playerCount }, () => randomInt(1_000_000));
/** Padded, so that tied players, which a sorted set orders by name, are also in numeric order. */
const nameOf = (player: number) => `player:${String(player).padStart(9, '0')}`;

const client = await connect({ endpoints: RKV_ENDPOINTS.split(',') });
// Every node serves every key. Commands for a dead node fail at once, and `send` tries the next.
const connections = (await client.admin.status()).nodes.map(({ addresses }) =>
  new Redis(`redis://${addresses.redis}`, {
    enableOfflineQueue: false,
    maxRetriesPerRequest: 0,
  }).on('error', () => undefined),
);
await Promise.all(connections.map((redis) => once(redis, 'ready')));
let current = 0;
let retries = 0;

/** Repeats a command until a node acknowledges it, so the command must be idempotent. */
async function send<T>(command: (redis: Redis) => Promise<T>): Promise<T> {
  const deadline = Date.now() + RETRY_TIMEOUT_MS;
  for (;;) {
    const used = current;
    try {
      return await command(connections[used]!);
    } catch (error) {
      if (/^(ERR|WRONGTYPE) /.test((error as Error).message) || Date.now() > deadline) throw error;
      current = (used + 1) % connections.length;
      retries++;
      await sleep(50);
    }
  }
}

/** Returns the players from rank `first` to `last`, inclusive. The best player has rank 0. */
async function standings(first: number, last: number) {
  const reply = await send((redis) => redis.zrevrange(BOARD, first, last, 'WITHSCORES'));
  const rows = Array.from({ length: reply.length / 2 }, (_, i) => ({
    name: reply[2 * i]!,
    score: Number(reply[2 * i + 1]),
  }));
  assert.equal(rows.length, Math.min(last + 1, playerCount) - first, `rows from rank ${first}`);
  assert(
    rows.every(({ score }, i) => i === 0 || score <= rows[i - 1]!.score),
    `the rows from rank ${first} are out of order`,
  );
  return rows;
}

/** What a player sees after a game. */
async function view(player: number) {
  const rank = await send((redis) => redis.zrevrank(BOARD, nameOf(player)));
  assert(rank !== null, `${nameOf(player)} is missing`);
  const first = Math.max(0, rank - NEIGHBORS);
  const [neighbors, top] = await Promise.all([standings(first, rank + NEIGHBORS), standings(0, 9)]);
  return { rank, first, neighbors, top };
}

const concurrently = (count: number, task: (index: number) => Promise<void>) =>
  Promise.all(Array.from({ length: count }, (_, index) => task(index)));

async function load(): Promise<void> {
  const startedAt = performance.now();
  await concurrently(LOADERS, async (loader) => {
    for (let first = loader * PAGE_SIZE; first < playerCount; first += LOADERS * PAGE_SIZE) {
      const page = scores.slice(first, first + PAGE_SIZE);
      const pairs = page.flatMap((score, i) => [score, nameOf(first + i)]);
      await send((redis) => redis.zadd(BOARD, 'GT', ...pairs));
    }
  });
  const seconds = (performance.now() - startedAt) / 1000;
  console.log(`Loaded ${playerCount} players in ${seconds.toFixed(1)} s\n`);
}

let changes = 0;

async function play(player: number): Promise<void> {
  const name = nameOf(player);
  // The new score would hide the loss of the previous one from the final check.
  const stored = await send((redis) => redis.zscore(BOARD, name));
  assert.equal(Number(stored), scores[player], `the score of ${name}`);
  const score = scores[player]! + randomInt(1, 50_000);
  // With GT, an attempt that is applied twice or late cannot undo a newer score.
  await send((redis) => redis.zadd(BOARD, 'GT', score, name));
  scores[player] = score;
  changes++;
}

/** Plays games while an `rkv` command runs, if one is given, and `GAMES_PER_PHASE` afterward. */
async function serve(title: string, command?: string): Promise<void> {
  const startedAt = performance.now();
  const viewMs: number[] = [];
  let end = Number.POSITIVE_INFINITY;
  retries = 0;
  async function inject() {
    if (command) await promisify(execFile)(process.execPath, [RKV, ...command.split(' ')]);
    end = viewMs.length + GAMES_PER_PHASE;
  }
  async function runSession(session: number) {
    while (viewMs.length < end) {
      // Each session has its own players, so it knows their exact scores.
      const player = session + SESSIONS * randomInt(Math.ceil((playerCount - session) / SESSIONS));
      await play(player);
      const viewedAt = performance.now();
      await view(player);
      viewMs.push(performance.now() - viewedAt);
    }
  }
  await Promise.all([inject(), concurrently(SESSIONS, runSession)]);
  const rate = (1000 * viewMs.length) / (performance.now() - startedAt);
  const median = viewMs.sort((a, b) => a - b)[viewMs.length >> 1]!;
  printRow(title, rate.toFixed(0), median.toFixed(1), retries);
}

function printRow(title: string, ...cells: (string | number)[]): void {
  console.log(title.padEnd(26) + cells.map((cell) => String(cell).padStart(16)).join(''));
}

async function findLeader(): Promise<number> {
  const slot = keySlot(Buffer.from(BOARD));
  const { shards } = await client.admin.status();
  const leader = shards.find(({ slots }) => slots[0] <= slot && slot <= slots[1])?.leader;
  assert(leader, 'the shard has no leader');
  return leader;
}

async function verify(): Promise<void> {
  const ranking = [...scores.keys()].sort((a, b) => scores[b]! - scores[a]! || b - a);
  const expected = (first: number, count: number) =>
    ranking.slice(first, first + count).map((id) => ({ name: nameOf(id), score: scores[id] }));
  assert.equal(await send((redis) => redis.zcard(BOARD)), playerCount);
  for (let first = 0; first < playerCount; first += PAGE_SIZE) {
    assert.deepEqual(await standings(first, first + PAGE_SIZE - 1), expected(first, PAGE_SIZE));
  }
  for (let i = 0; i < RANKS_CHECKED; i++) {
    const expectedRank = randomInt(playerCount);
    const { rank, first, neighbors } = await view(ranking[expectedRank]!);
    assert.equal(rank, expectedRank);
    assert.deepEqual(neighbors, expected(first, neighbors.length));
  }

  const middle = ranking[playerCount >> 1]!;
  const { first, neighbors, top } = await view(middle);
  console.log('\nTop three');
  for (const [i, { name, score }] of top.slice(0, 3).entries()) printRow(name, `#${i + 1}`, score);
  console.log(`\nAround ${nameOf(middle)}`);
  for (const [i, { name, score }] of neighbors.entries())
    printRow(name, `#${first + i + 1}`, score);
  console.log(`\n${changes} score changes acknowledged, none lost`);
  console.log(`${playerCount} players and ${RANKS_CHECKED} sampled ranks match the model`);
}

await load();
printRow('', 'games/s', 'median view, ms', 'retries');
await serve('All nodes up');
const leader = await findLeader();
await serve(`Leader (node ${leader}) killed`, `cluster kill ${leader}`);
await serve(`Node ${leader} restarted`, `cluster restart ${leader} --timeout 2m`);
await verify();
for (const redis of connections) redis.disconnect();
await client.close();
