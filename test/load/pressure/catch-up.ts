/** A follower is frozen for eight seconds while four clients write values of 1 MiB. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';

const MIB = 1024 * 1024;
const WRITERS = 4;
const KEYS_PER_WRITER = 32;
const FREEZE_MS = 8_000;
/** Only keeps a failure from hanging. */
const GIVE_UP_MS = 120_000;

interface Target {
  readonly redisPorts: readonly number[];
  readonly httpPorts: readonly number[];
  readonly pids: readonly number[];
}

/** Sums a node's samples whose name and labels start with `prefix`. */
async function metric(port: number, prefix: string): Promise<number> {
  // A frozen node closes its idle connections when it resumes.
  const headers = { connection: 'close' };
  const text = await (await fetch(`http://127.0.0.1:${port}/metrics`, { headers })).text();
  const samples = text.split('\n').filter((line) => line.startsWith(prefix));
  assert.notEqual(samples.length, 0, `no metric ${prefix}`);
  return samples.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
}

/** Freezes the last node, which must lead no group. */
export async function frozenFollower({ redisPorts, httpPorts, pids }: Target) {
  const [leader, follower, pid] = [httpPorts[0]!, httpPorts.at(-1)!, pids.at(-1)!];
  const installed = () => metric(follower, 'rkv_snapshots_total{outcome="installed"');
  const [termsBefore, snapshotsBefore] = [await metric(leader, 'rkv_raft_term'), await installed()];
  const connect = (port: number) => new Redis(port, '127.0.0.1', { retryStrategy: () => null });
  const clients = Array.from({ length: WRITERS }, () => connect(redisPorts[0]!));
  const acknowledged = new Map<string, string>();
  let [writes, slowestWriteMs, isWriting] = [0, 0, true];

  async function write(client: Redis, writer: number): Promise<void> {
    const value = randomBytes(MIB);
    for (let i = 0; isWriting; i++) {
      const [key, stamp] = [`catchup:${writer}:${i % KEYS_PER_WRITER}`, `${i}`.padStart(8)];
      const startedAt = performance.now();
      value.write(stamp);
      await client.set(key, value);
      slowestWriteMs = Math.max(slowestWriteMs, performance.now() - startedAt);
      acknowledged.set(key, stamp);
      writes++;
    }
  }

  async function freezeAndCatchUp() {
    process.kill(pid, 'SIGSTOP');
    await sleep(FREEZE_MS);
    process.kill(pid, 'SIGCONT');
    const [resumedAt, missed] = [performance.now(), writes];
    // Under load the lag is rarely zero, so the follower is compared with the previous poll.
    for (let commit = Infinity; (await metric(follower, 'rkv_raft_applied_index')) < commit;) {
      assert(performance.now() - resumedAt < GIVE_UP_MS, 'the follower does not catch up');
      commit = await metric(leader, 'rkv_raft_commit_index');
      await sleep(500);
    }
    isWriting = false;
    const catchUpMs = performance.now() - resumedAt;
    return {
      catchUpMs,
      writesPerSecondFrozen: (1000 * missed) / FREEZE_MS,
      writesPerSecondCatchingUp: (1000 * (writes - missed)) / catchUpMs,
    };
  }

  try {
    const [figures] = await Promise.all([freezeAndCatchUp(), ...clients.map(write)]);
    const reader = connect(redisPorts.at(-1)!);
    clients.push(reader);
    for (const [key, stamp] of acknowledged) assert.equal(await reader.getrange(key, 0, 7), stamp);
    for (const key of acknowledged.keys()) await clients[0]!.del(key);
    const snapshots = (await installed()) - snapshotsBefore;
    assert(snapshots <= 1, `the follower needed ${snapshots} snapshots`);
    const elections = (await metric(leader, 'rkv_raft_term')) - termsBefore;
    return { ...figures, slowestWriteMs, snapshots, elections };
  } finally {
    isWriting = false;
    process.kill(pid, 'SIGCONT');
    for (const client of clients) client.disconnect();
  }
}
