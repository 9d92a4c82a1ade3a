/** `rkv watch` and `rkv lock` as real processes. The tests share one cluster and run in order. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { grpcClient } from './api/grpc-client.js';
import { kill, type LocalCluster, PROJECT, useSandbox } from './support.js';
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

describe('rkv watch', () => {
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
