/** `rkv watch`, `rkv lock` and blocking commands as real processes. The tests share one cluster and run in order. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import type { CallOptions } from '../../src/client/types.js';
import * as waitCodec from '../../src/rpc/codec/client/wait.js';
import { grpcClient } from './api/grpc-client.js';
import { kill, type LocalCluster, PROJECT, useSandbox, waitFor } from './support.js';
import { grpcEndpoints } from './writers.js';

const sandbox = useSandbox('all');
let cluster: LocalCluster;
let client: Client;

beforeAll(async () => {
  cluster = await sandbox.up();
  const endpoints = grpcEndpoints(cluster);
  sandbox.env.RKV_ENDPOINTS = endpoints.join(',');
  client = await connect({ endpoints, timeoutMs: 30_000 });
  return () => client.close();
});

/** Starts the CLI, with a shell script as its command. */
function start(args: string, script?: string) {
  const child = sandbox.start([...args.split(' '), ...(script ? ['--', 'sh', '-c', script] : [])]);
  const lines = createInterface(child.stdout!)[Symbol.asyncIterator]();
  return {
    child,
    nextLine: async (): Promise<string> => (await lines.next()).value,
    /** Settles only when every descendant has exited too, since they share stderr. */
    ended: Promise.all([once(child, 'exit'), text(child.stderr!)]).then(([[code], stderr]) => ({
      code,
      stderr,
    })),
  };
}

function freeze(...ids: number[]): void {
  for (const { pid } of cluster.nodes.filter(({ id }) => ids.includes(id))) {
    kill(pid!, 'SIGSTOP');
    onTestFinished(() => kill(pid!, 'SIGCONT'));
  }
}

describe('rkv lock', () => {
  it("runs the guide's fenced write, returns the status and releases the lock", async () => {
    const guide = readFileSync(`${PROJECT}/docs/guide/locks.md`, 'utf8');
    const script = /^rkv txn.*?^EOF\n/ms.exec(guide)![0].replace('rkv', `"${PROJECT}/bin/run.js"`);
    expect(await start('lock report', `${script}exit 42`).ended).toEqual({ code: 42, stderr: '' });
    expect(await client.exists('report')).toBe(1);
    expect(await client.leader('report')).toBeNull();
  });

  it('releases the lock if the command cannot start', async () => {
    expect(await start('lock a -- no-such-program').ended).toMatchObject({ code: 127 });
    expect(await client.leader('a')).toBeNull();
  });

  it('excludes others until an interrupted command has exited', async () => {
    const holder = start('lock b', 'trap "exit 3" INT; sleep 600 & echo $RKV_FENCING_TOKEN; wait');
    const token = Number(await holder.nextLine());
    const waiter = start('lock b', 'echo $RKV_FENCING_TOKEN');
    const refused = await start('lock b --wait 0', 'true').ended;
    expect(refused).toEqual({ code: 7, stderr: expect.stringContaining(`:${holder.child.pid}`) });
    holder.child.kill('SIGINT');
    expect(await holder.ended).toMatchObject({ code: 3 });
    expect(Number(await waiter.nextLine())).toBeGreaterThan(token);
  });

  it('takes the command with it when it is killed', async () => {
    const holder = start('lock c', 'sleep 0.2; sleep 600 & echo started; wait');
    await holder.nextLine();
    holder.child.kill('SIGKILL');
    expect(await holder.ended).toMatchObject({ code: null });
  });

  it.runIf(process.platform === 'linux')('takes other process groups with it too', async () => {
    const holder = start('lock e', 'sleep 0.2; timeout 600 sh -c "echo started; sleep 600"; true');
    await holder.nextLine();
    holder.child.kill('SIGKILL');
    expect(await holder.ended).toMatchObject({ code: null });
  });

  it.runIf(process.platform === 'linux')('kills all descendants if it cannot renew', async () => {
    const script = 'trap "" TERM; setsid sleep 600 & (timeout 600 sleep 600 &); echo started; wait';
    const holder = start('lock d --ttl 2s --json', script);
    await holder.nextLine();
    freeze(1, 2, 3);
    expect(await holder.ended).toEqual({ code: 5, stderr: expect.stringContaining('LOCK_LOST') });
  });
});

describe('blocking commands', () => {
  /** Resolves once nodes have accepted this many more waits from the clients of this process. */
  function waitsBegin(count: number): Promise<void> {
    const decode = vi.spyOn(waitCodec, 'decodeWaitReply');
    const plans = () => decode.mock.results.filter(({ value }) => value.kind === 'plan');
    return waitFor('the waits', () => plans().length >= count).then(() => decode.mockRestore());
  }
  const call = (line: string, options?: CallOptions) => {
    const [name = '', ...args] = line.split(' ');
    return client.call(name, args, options).then(String);
  };

  it('each wait for data, beside other calls of the same client', async () => {
    await call('XADD x1 1-1 old 1');
    await call('XGROUP CREATE x2 g $ MKSTREAM');
    const cases = [
      ['BLPOP none l1 0', 'RPUSH l1 a', 'l1,a'],
      ['BRPOP l2 600', 'RPUSH l2 a b', 'l2,b'],
      ['BLMPOP 0 1 l3 LEFT COUNT 2', 'RPUSH l3 a b', 'l3,a,b'],
      ['BLMOVE l4 to LEFT LEFT 0', 'RPUSH l4 a', 'a'],
      ['BRPOPLPUSH l5 to 0', 'RPUSH l5 a', 'a'],
      ['BZPOPMIN z1 0', 'ZADD z1 1 a 2 b', 'z1,a,1'],
      ['BZPOPMAX z2 0', 'ZADD z2 1 a 2 b', 'z2,b,2'],
      ['BZMPOP 0 1 z3 MIN', 'ZADD z3 1 a', 'z3,a,1'],
      ['XREAD BLOCK 0 STREAMS x1 $', 'XADD x1 2-1 f v', 'x1,2-1,f,v'],
      ['XREADGROUP GROUP g c BLOCK 0 STREAMS x2 >', 'XADD x2 2-1 f v', 'x2,2-1,f,v'],
    ] as const;
    const begun = waitsBegin(cases.length);
    const replies = Promise.all(cases.map(([line]) => call(line)));
    await begun;
    await Promise.all(cases.map(([, write]) => call(write)));
    expect(await replies).toEqual(cases.map(([, , reply]) => reply));
  });

  it('give each element to one waiter, and none to an aborted one', async () => {
    const controller = new AbortController();
    const begun = waitsBegin(121);
    const aborted = call('BLPOP work 0', { signal: controller.signal }).catch((error) => error);
    const replies = Promise.all(Array.from({ length: 120 }, () => call('BLPOP work 0')));
    await begun;
    controller.abort();
    expect(await aborted).toMatchObject({ code: 'CANCELLED' });
    await client.call('RPUSH', ['work', ...Array.from({ length: 121 }, (_, i) => i)]);
    expect(new Set(await replies).size).toBe(120);
    expect(await call('LRANGE work 0 -1')).toBe('120');
  });

  it('rkv exec waits past its request timeout, and Ctrl-C takes nothing', async () => {
    // XREADGROUP shows that it has started, by creating its consumer.
    await call('XGROUP CREATE x3 g $ MKSTREAM');
    const read = (name: string, blockMs: number) =>
      start(`exec XREADGROUP GROUP g ${name} BLOCK ${blockMs} STREAMS x3 > --timeout 2s`);
    const [interrupted, patient, brief] = [read('ann', 0), read('bob', 0), read('eve', 2500)];
    expect(await brief.ended).toEqual({ code: 1, stderr: '(nil)\n' });
    await waitFor('the consumers', async () => /ann.*bob/.test(await call('XINFO CONSUMERS x3 g')));
    interrupted.child.kill('SIGINT');
    expect(await interrupted.ended).toEqual({ code: 130, stderr: '' });
    await call('XADD x3 1-1 f v');
    expect(await patient.nextLine()).toBe('x3\t1-1\tf\tv');
  });

  it('continue when the node that leads and holds their wait freezes', async () => {
    const { id, addresses } = cluster.nodes[0]!;
    await client.admin.transferLeader(client.shardOf('x4')!, id);
    const waiting = await connect({ endpoints: [addresses.grpc!], timeoutMs: 30_000 });
    onTestFinished(() => waiting.close());
    const begun = waitsBegin(2);
    const replies = Promise.all([
      waiting.call('BLPOP', ['{x4}l', 0]),
      waiting.call('XREAD', ['BLOCK', 0, 'STREAMS', 'x4', '$']),
    ]);
    await begun;
    freeze(id);
    await Promise.all([call('RPUSH {x4}l a'), call('XADD x4 1-1 f v')]);
    expect(String(await replies)).toBe('{x4}l,a,x4,1-1,f,v');
  });
});

describe('rkv watch', () => {
  it('gives the command a large value, and stops at one that no variable can hold', async () => {
    await client.set('big', 'v'.repeat(70_000));
    const watcher = start('watch big --initial', 'printf %s "$RKV_EVENT_VALUE" | wc -c');
    expect(Number(await watcher.nextLine())).toBe(70_000);
    await client.set('big', 'a\0b');
    expect(await watcher.ended).toEqual({ code: 2, stderr: expect.stringContaining('has NUL') });
    expect(await watcher.nextLine()).toBeUndefined();
  });

  it('runs a command per event, and resumes at the event that failed', async () => {
    await client.set('job', 'good');
    const script =
      'echo $RKV_EVENT_TYPE $RKV_EVENT_KEY $RKV_EVENT_VALUE; grep -q \'"good"\' || exit 9';
    const watcher = start('watch job --initial', script);
    expect(await watcher.nextLine()).toBe('put job good');
    await client.set('job', 'bad');
    await client.del('job');
    const { code, stderr } = await watcher.ended;
    expect(code).toBe(9);
    const resumed = await sandbox.rkv([
      'watch',
      'job',
      '--limit=2',
      /--resume=\S+/.exec(stderr)![0],
    ]);
    expect(resumed).toMatchObject({ code: 0, stdout: 'put\tjob\tbad\ndelete\tjob\n' });
  });

  it('continues on another node when its own freezes', async () => {
    await client.incr('n/1');
    const watcher = start(
      `watch --prefix n/ --initial --json --endpoints ${grpcEndpoints(cluster)[2]}`,
    );
    const nextValue = async () => JSON.parse(await watcher.nextLine()).value;
    expect(await nextValue()).toBe('1');
    freeze(3);
    await Promise.all([client.incr('n/1'), client.incr('n/1')]);
    expect([await nextValue(), await nextValue()]).toEqual(['2', '3']);
    watcher.child.kill('SIGINT');
    expect(await watcher.ended).toEqual({ code: 130, stderr: '' });
  });
});

it('a stopping node ends its watches with a retryable error and the last token', async () => {
  const { addresses, pid } = cluster.nodes[1]!;
  const response = await fetch(`http://${addresses.http}/v1/watch?key=k`);
  const replies = grpcClient(addresses.grpc!).stream('Kv/Watch', { key: Buffer.from('k') });
  await once(replies, 'data');
  kill(pid!, 'SIGTERM');
  const [{ metadata }] = await once(replies, 'error');
  expect(metadata.getMap()).toMatchObject({
    'rkv-error-code': 'NOT_READY',
    'rkv-resume-token': expect.any(String),
  });
  expect(await response.text()).toMatch(
    /id: (\S+)\n.*\n\nevent: error\ndata: .*"retryable":true,"resumeToken":"\1"}\n\n$/,
  );
});
