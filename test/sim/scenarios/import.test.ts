/** The access check, checkpoint and suspended expiry of an import, on each path that a batch can take. */
import { describe, expect, it, vi } from 'vitest';
import { IMPORT_BACKUP_ID } from '../../../src/api/backup.js';
import { isErrorReply } from '../../../src/api/reply.js';
import type { Command } from '../../../src/api/request.js';
import { statusTable } from '../../../src/cli/status-view.js';
import { RkvError } from '../../../src/common/errors.js';
import type { Options } from '../../../src/config/options.js';
import type { LockTable } from '../../../src/kv/locks/lock-table.js';
import type { Admin } from '../../../src/server/admin.js';
import { encodeCommand } from '../../redis/support/encode-command.js';
import { type Plain, plain } from '../../redis/support/resp-client.js';
import { requestJob, requestMerge } from '../jobs.js';
import type { Watcher } from '../node/observer.js';
import { openRedisPort } from '../node/redis-port.js';
import { buildExec } from '../workload/operation.js';
import { type Attempt, command, replyText } from './client.js';
import { forEachSeed, SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const TIMEOUT_MS = 18_000;
const IMPORT = { backupId: IMPORT_BACKUP_ID, revision: 0, wallOffsetMs: 0 };
/** The keys are in different quarters of the slots. */
const INCR_ALL = ['incr b', 'incr c', 'incr d', 'incr a'];
const GET_ALL = 'mget b c d a';
const LIBRARY = "#!lua name=lib\nredis.register_function('f', function() return 7 end)";
const PATHS = {
  'in one shard': { shards: 1 },
  'across shards': { shards: 2 },
  'as a long command': { shards: 2, shortCommandSteps: 1, chunkEdits: 1 },
};

type Line = string | Command;
const parse = (line: Line): Command =>
  typeof line === 'string' ? command(...(line.split(' ') as [string])) : line;
const exec = (...lines: Line[]) => buildExec(lines.map(parse));
/** Batch `n` of import 1 moves the checkpoint from `n - 1` to `n`. */
const batch = (n: number, lines: Line[] = INCR_ALL) =>
  exec(`rkv.import 1 ${n - 1 || ''} ${n}`, ...lines);

/** The reply as text, or the code of the error. */
const outcome = ({ reply }: Attempt) =>
  reply instanceof RkvError || isErrorReply(reply) ? reply.code : replyText(reply!);

/** Like the importer, sends a request again under a new ID until its outcome is known. */
async function run(s: Scenario, line: Line): Promise<string | null> {
  for (let tries = 0; ; tries++) {
    const attempt = s.send(parse(line));
    await s.until('it is answered', () => attempt.reply !== undefined);
    const { reply } = attempt;
    const isTransient = reply instanceof RkvError && (reply.retryable || reply.kind === 'unknown');
    if (!isTransient || tries === 20) return outcome(attempt);
    await s.advance(100);
  }
}

/** Starts an admin call. `outcome` becomes `ok` or the code of the error. */
function begin(s: Scenario, call: (admin: Admin) => Promise<unknown>, node = 3) {
  const { process, grpc } = s.node(node).running!;
  const pending = {
    outcome: null as string | null,
    wait: () =>
      s.until('the call ends', () => pending.outcome !== null).then(() => pending.outcome),
  };
  process.receive('request', () => {
    void call(grpc!.admin)
      .then(
        () => 'ok',
        (error: RkvError) => error.code,
      )
      .then((outcome) => Object.assign(pending, { outcome }));
  });
  return pending;
}

const start = ({ restore }: Admin) => restore.start(IMPORT, TIMEOUT_MS);
const finish = ({ restore }: Admin) => restore.finish(1, async () => undefined, TIMEOUT_MS);
const abort = ({ restore }: Admin) => restore.abort(TIMEOUT_MS, 1);
const ENDINGS = Object.entries({ finish, abort });

async function open(options: Partial<Options>, config: ScenarioOptions = {}): Promise<Scenario> {
  const s = await Scenario.open({ ...config, options: { balanceMs: 0, ...options } });
  expect(await begin(s, start).wait()).toBe('ok');
  return s;
}

async function askRedisPort(s: Scenario, line: string): Promise<Plain> {
  const { process, resp } = s.node(1).running!;
  const replies: Plain[] = [];
  const connection = openRedisPort(resp!)((reply) => replies.push(plain(reply)));
  process.receive('request', () => connection.onData(encodeCommand(line.split(' '))));
  await s.until('the reply arrives', () => replies.length > 0);
  return replies[0]!;
}

const lockTables = (s: Scenario, node: number): LockTable[] =>
  [...s.node(node).running!.raftStore!.replicas.values()].flatMap(({ group, stateMachine }) =>
    group > 0 && stateMachine ? [stateMachine.locks] : [],
  );

describe.for(Object.entries(PATHS))('a batch %s', ([, options]) => {
  it('is applied during a copy, whose keys cannot be read until it ends', async () => {
    const s = await Scenario.open({ options: { balanceMs: 0, ...options } });
    const copy = (isCopying: boolean) =>
      begin(s, ({ restore }) => restore.start({ ...IMPORT, isCopying }, TIMEOUT_MS)).wait();
    expect(await copy(true)).toBe('ok');
    expect(await run(s, batch(1))).toBe('OK,OK,OK,OK,OK');
    await run(s, batch(2, ['rpush l x', 'rename l a2', ...INCR_ALL]));
    for (const read of [GET_ALL, 'get a', 'type a', 'keys *', 'dbsize', exec('get a', 'get b')])
      expect(await run(s, read)).toBe('RESTORING');
    for (const read of [GET_ALL, 'get a', 'keys *', 'dbsize'])
      expect(await askRedisPort(s, read)).toMatch(/^-LOADING the cluster is closed/);
    expect(await run(s, 'mset a 1 b 1')).toBe('IMPORTING');
    expect(await copy(false)).toBe('ok');
    // A delayed duplicate of the first start must not close the keys again.
    expect(await copy(true)).toBe('ok');
    expect(await run(s, GET_ALL)).toBe('2,2,2,2');
  });

  it('is applied once and whole, or not at all', async () => {
    const s = await open(options);
    const copies = [1, 1, 2, 3].map((node) => s.send(batch(1), s.node(node)));
    await s.until('all are answered', () => copies.every(({ reply }) => reply !== undefined));
    expect(copies.map(outcome).sort()).toEqual(['OK', 'OK', 'OK', 'OK,OK,OK,OK,OK']);
    await expect(s.execute(batch(2, [...INCR_ALL, 'lpop a']))).rejects.toThrow(
      'import command 5 (lpop) failed: WRONGTYPE',
    );
    expect(await run(s, batch(3))).toBe('IMPORT_CONFLICT');
    await run(s, batch(2));
    expect(await run(s, batch(1))).toBe('IMPORT_CONFLICT');
    expect(await run(s, GET_ALL)).toBe('2,2,2,2');
    // Concurrent transactions on the same keys normally commit as a group.
    const mixed = [1, 1, 2, 1].map((id) => s.send(exec(`rkv.import ${id}`, ...INCR_ALL)));
    await s.until('all are answered', () => mixed.every(({ reply }) => reply !== undefined));
    expect(await run(s, GET_ALL)).toBe('5,5,5,5');
    const load = command('function|load', LIBRARY);
    await run(s, batch(3, ['set overdue 1 pxat 1']));
    await run(s, batch(4, ['flushall', 'incr a', load]));
    expect(await run(s, 'dbsize')).toBe('1');
    await begin(s, finish).wait();
    const late = [1, 2, 3, 4].map(() => s.send(exec('rkv.import 1', ...INCR_ALL)));
    await s.until('all are answered', () => late.every(({ reply }) => reply !== undefined));
    expect(new Set(late.map(outcome))).toEqual(new Set(['IMPORT_ENDED']));
    expect(await run(s, 'rkv.checkpoint 1')).toBe('4');
    expect(await run(s, 'fcall f 0')).toBe('7');
  });

  it('sees expired data, which readers do not, and which is purged after the cutover', async () => {
    const s = await open(options);
    const strings = ['set a 1 pxat 1', 'set b x px 200', 'set c y pxat 1', 'set gone 1 px 200'];
    await run(s, batch(1, [...strings, 'hset h f 1 g 1', 'hpexpireat h 1 fields 2 f g']));
    await s.advance(2000);
    await run(s, batch(2, ['incr a', 'append b x', 'rename c d', 'hincrby h f 1']));
    expect(await run(s, GET_ALL)).toBe(',,,');
    expect(await run(s, exec(GET_ALL, 'hvals h', 'keys *'))).toBe(',,,,,h');
    expect(await run(s, exec('rkv.import 1', 'pexpiretime a', 'get b'))).toBe('OK,1,xx');
    await s.advance(2000);
    await run(s, batch(3, ['persist a', 'expire b 999', 'persist d', 'hpersist h fields 1 f']));
    expect(await run(s, GET_ALL)).toBe('xx,,y,2');
    expect(await run(s, exec('hvals h', 'hlen h', 'dbsize'))).toBe('2,2,5');
    await begin(s, finish).wait();
    await s.advance(2000);
    expect(await run(s, exec('hvals h', 'hlen h', 'dbsize'))).toBe('2,1,4');
    await s.converge();
  });

  it('is the only way to write', async () => {
    const s = await open(options);
    await run(s, batch(1));
    for (const write of [
      'set a 5',
      'mset a 5 b 5',
      'blpop list 0',
      'flushall',
      'rkv.purge a',
      'rkv.once id incr a',
      'function|flush',
      "eval redis.pcall('incr','a') 0",
      exec('get b', 'incr a'),
      exec('flushdb'),
    ])
      expect(await run(s, write), parse(write).name).toBe('IMPORTING');
    expect(await run(s, "eval_ro return(redis.call('mget','a','b')) 0")).toBe('1,1');
  });

  it.for(ENDINGS)('cannot starve or outlive the %s', async ([, end]) => {
    const s = await open(options);
    const send = (node: number) => s.send(exec('rkv.import 1', ...INCR_ALL), s.node(node));
    const attempts = [1, 2, 3].map(send);
    let applied = 0;
    let ending: ReturnType<typeof begin> | undefined;
    while (attempts.some((each) => each.reply === undefined) && applied < 100) {
      await s.advance(1);
      for (const [i, { reply }] of attempts.entries()) {
        if (!Array.isArray(reply)) continue;
        attempts[i] = send(i + 1);
        if (++applied === 5) ending = begin(s, end);
      }
    }
    expect(new Set(attempts.map(outcome))).toEqual(new Set(['IMPORT_ENDED']));
    expect(await ending?.wait()).toBe('ok');
    const expected = end === finish ? applied + 1 : 1;
    expect(await run(s, exec(...INCR_ALL))).toBe(Array(4).fill(expected).join());
  });

  it('is neither lost nor repeated if nodes lose power during it', async () => {
    const s = await open(options);
    for (let n = 1; n <= 8; n++) {
      const victim = s.leader(1 + (n % options.shards))!.id;
      s.send(batch(n), s.node(1 + (n % 3)));
      await s.advance(2 * n);
      s.cutPower(victim);
      expect(await run(s, batch(n))).toMatch(/^OK/);
      await s.start(victim);
      await s.converge();
    }
    expect(await run(s, GET_ALL)).toBe('8,8,8,8');
  });
});

it('commits a cross-shard batch on an expired hash field without staging its locks', async () => {
  const s = await open(PATHS['across shards']);
  await run(s, batch(1, ['hset a f 1', 'hpexpireat a 1 fields 1 f']));
  for (let n = 2; n <= 4; n++) {
    const attempt = s.send(batch(n, ['hincrby a f 1', 'incr b']), s.node(n - 1));
    await s.until('it is answered', () => {
      expect(lockTables(s, 1).map(({ chunks }) => chunks.size)).toEqual([0, 0]);
      return attempt.reply !== undefined;
    });
    expect(outcome(attempt)).toBe('OK,OK,OK');
  }
});

describe.for(ENDINGS)('the %s', ([, end]) => {
  it.for([
    ['intents', PATHS['across shards'], 'intents'],
    ['staged chunks', PATHS['as a long command'], 'chunks'],
    ['prepared chunks', PATHS['as a long command'], 'intents'],
  ] as const)('waits for the %s of a dead coordinator', async ([, options, awaited]) => {
    const s = await open(options, { spreadLeaders: false });
    await s.makeLeader(2);
    s.send(batch(1), s.node(1));
    await s.until('they are logged', () =>
      lockTables(s, 2).every((each) => each[awaited].size > 0),
    );
    s.kill(1);
    expect(await begin(s, end).wait()).toBe('ok');
    expect(lockTables(s, 2).every(({ isEmpty }) => isEmpty)).toBe(true);
    expect(await run(s, GET_ALL)).toBe(end === finish && awaited === 'intents' ? '1,1,1,1' : ',,,');
  });

  it('can only be repeated, not reversed, after its node has died', async () => {
    const s = await open({ shards: 2 });
    await run(s, batch(1));
    begin(s, end, 1);
    await s.until('a shard has ended the import', () =>
      lockTables(s, 1).some(({ restores }) => [...restores.values()][0]?.hasEnded),
    );
    s.cutPower(1);
    await s.advance(5000);
    expect(await begin(s, end === finish ? abort : finish).wait()).toBe('CONFLICT');
    expect(await begin(s, end).wait()).toBe('ok');
    expect(await run(s, exec(...INCR_ALL))).toBe(end === finish ? '2,2,2,2' : '1,1,1,1');
  });
});

it('lets exactly one of a concurrent finish and abort succeed', () =>
  forEachSeed(3, async (seed) => {
    const s = await open({ shards: 2 }, { seed });
    await run(s, batch(1));
    const [finishing, aborting] = [begin(s, finish, seed), begin(s, abort, 1 + (seed % 3))];
    const isFinished = (await finishing.wait()) === 'ok';
    expect((await aborting.wait()) === 'ok').toBe(!isFinished);
    expect(await run(s, exec(...INCR_ALL))).toBe(isFinished ? '2,2,2,2' : '1,1,1,1');
  }));

it('protects an import from its predecessor, from restores and from backups', async () => {
  const s = await open({ shards: 2 });
  await run(s, batch(1, ['set overdue 1 pxat 1', ...INCR_ALL]));
  for (const call of [abort, abort, start, start]) expect(await begin(s, call).wait()).toBe('ok');
  expect(await run(s, exec('rkv.import 2', ...INCR_ALL))).toBe('OK,1,1,1,1');
  expect(await run(s, batch(2))).toBe('IMPORT_ENDED');
  for (const call of [
    abort,
    finish,
    ({ restore }: Admin) => restore.abort(TIMEOUT_MS),
    ({ restore }: Admin) => restore.start({ ...IMPORT, backupId: 'ab' }, TIMEOUT_MS),
    ({ backup }: Admin) => backup.open(TIMEOUT_MS),
  ])
    expect(await begin(s, call).wait()).toBe('CONFLICT');
  expect(await run(s, 'dbsize')).toBe('4');
  await s.converge();
  const status = await s.administer((admin) => admin.status(TIMEOUT_MS));
  expect(statusTable(status)).toContain(': ok, read-only while it follows');
});

it('keeps its state across a snapshot, a merge, a split and a full restart', async () => {
  const snapshots = new Set<number>();
  const watcher: Watcher = {
    onDurable(node, records) {
      for (const record of records)
        if (node === 3 && record.kind === 'snapshot') snapshots.add(record.group);
    },
  };
  const options = { shards: 2, balanceMs: 0, logBytesPerGroup: 1024 };
  const s = await Scenario.open({ options, watcher, spreadLeaders: false });
  await s.makeLeader(1);
  s.kill(3);
  await begin(s, start, 1).wait();
  let n = 1;
  await run(s, batch(n, ['set overdue 1 pxat 1', ...INCR_ALL]));
  const followUntil = async (isDone: () => boolean) => {
    do {
      expect(n).toBeLessThan(300);
      expect(await run(s, batch(++n, [...INCR_ALL, 'incr overdue']))).toMatch(/^OK/);
      expect(await run(s, batch(n))).toBe('OK');
      for (const write of INCR_ALL) expect(await run(s, write)).toBe('IMPORTING');
    } while (!isDone());
  };
  await followUntil(() => n > 5);
  await s.advance(3000);
  await s.start(3);
  await s.until('node 3 has snapshots', () => snapshots.has(1) && snapshots.has(2));
  await s.makeLeader(3);
  requestMerge(s.cluster, 1, 2);
  await followUntil(() => lockTables(s, 3).length === 1);
  await s.advance(2000);
  requestJob(s.cluster, { kind: 'split', args: { shard: null, at: null, into: 4 } });
  await followUntil(() => lockTables(s, 3).length === 4);
  await s.advance(2000);
  for (const id of [1, 2, 3]) s.cutPower(id);
  await s.start(1, 2, 3);
  await followUntil(() => true);
  expect(await begin(s, (admin) => admin.probe(TIMEOUT_MS)).wait()).toBe('ok');
  await run(s, batch(n + 1, ['persist overdue']));
  expect(await run(s, `${GET_ALL} overdue`)).toBe(Array(5).fill(n).join());
  await s.converge();
});
