/**
 * Archives in a real S3 server.
 *
 * @module-tag nightly
 */
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFile, symlink, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { type ExecaError, execa } from 'execa';
import { Redis } from 'ioredis';
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  onTestFinished,
  vi,
} from 'vitest';
import type { ClusterStatus } from '../../src/api/status.js';
import type { DestinationOptions } from '../../src/tools/archive/destination.js';
import { DEFAULT_LIMITS, type S3Limits } from '../../src/tools/archive/s3/connection.js';
import { S3Destination } from '../../src/tools/archive/s3/s3-destination.js';
import { BUCKET, hasS3Server, type S3Fault, S3Server, SECRET_KEY } from '../support/s3-server.js';
import { DATA, describeDestination } from '../tools/archive/destination-conformance.js';
import { PROJECT, useSandbox, waitFor } from './support.js';

const NO_KEYS = { AWS_ACCESS_KEY_ID: undefined, AWS_SECRET_ACCESS_KEY: undefined };

function setEnv(env: Record<string, string | undefined>): void {
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value || undefined);
}

describe.skipIf(!hasS3Server())('S3', () => {
  const sandbox = useSandbox('all');
  const server = new S3Server();
  let prefix: string;
  const location = () => `s3://${BUCKET}/${prefix}`;

  function open(options: DestinationOptions & Partial<S3Limits> = {}, url = location()) {
    const destination = new S3Destination(url, options, { ...DEFAULT_LIMITS, ...options });
    onTestFinished(() => destination.close());
    return destination;
  }

  /** Applies the faults to the next requests that match, and checks that all were used. */
  function inject(pattern: RegExp, ...faults: (S3Fault | null)[]): void {
    server.fault = ({ method, url }) =>
      (pattern.test(`${method} ${url}`) && faults.shift()) || null;
    onTestFinished(() => expect(faults).toEqual([]));
  }

  function recordRequests() {
    const spy = vi.fn<S3Server['fault']>(() => null);
    server.fault = spy;
    return () => spy.mock.calls.map(([request]) => request);
  }

  /** Uses the built CLI, because the SDK loads its credential providers on demand from the bundle. */
  async function expectAccess(): Promise<void> {
    const { stderr, stdout } = await sandbox.rkv(['backup', 'list', location()]);
    expect(stderr + stdout).toContain('there is no archive');
  }

  async function unfinishedUploads() {
    const { Uploads = [] } = await server.client.listMultipartUploads({
      Bucket: BUCKET,
      Prefix: prefix,
    });
    return Uploads.map(({ Key }) => Key);
  }

  beforeAll(() => server.start());
  afterAll(() => server.stop());
  beforeEach(() => {
    prefix = `ä b+c/${randomUUID()}`;
    server.fault = () => null;
    setEnv(server.env);
  });
  afterEach(() => vi.unstubAllEnvs());

  it('lists more than fits in a page', async () => {
    const destination = open({ pageSize: 2 });
    for (const name of ['a/1', 'a/2', 'a/3', 'b/1', 'c/1']) await destination.create(name, DATA);
    const requests = recordRequests();
    expect(await destination.list('a')).toHaveLength(3);
    expect(await destination.listDirectories()).toEqual(['a', 'b', 'c']);
    expect(requests()).toHaveLength(4);
  });

  it('keeps the last object of a directory until the others are deleted', async () => {
    const destination = open();
    for (const name of ['a/last', 'a/other']) await destination.create(name, DATA);
    inject(/^DELETE .*other/, 403);
    await expect(destination.removeDirectory('a', 'last')).rejects.toThrow('cannot delete');
    expect(await destination.read('a/last')).toEqual(DATA);
  });

  it('deletes the parts of failed and abandoned uploads', async () => {
    await expect(open().upload('c/1', () => Promise.reject(new Error('no')))).rejects.toThrow('no');
    for (const name of ['a/1', 'ab/1'])
      await server.client.createMultipartUpload({ Bucket: BUCKET, Key: `${prefix}/${name}` });
    await open().removeDirectory('a', 'last');
    expect(await unfinishedUploads()).toEqual([`${prefix}/ab/1`]);
  });

  it('continues an upload and a download after failures', async () => {
    const destination = open({ retryMs: 0 });
    const data = randomBytes(17 * 2 ** 20);
    await destination.upload('a/b', async (write) => {
      await write(data);
      inject(/uploadId/, 'reset', 503, 'reset', 'lose-response', null, 'lose-response');
    });
    inject(/^GET/, null, 'cut-body', 503);
    expect((await buffer(destination.stream('a/b'))).equals(data)).toBe(true);
  });

  it('does not mix two versions of an object', async () => {
    const destination = open();
    await destination.replace('a', Buffer.alloc(9 * 2 ** 20, 1));
    const ranges = destination.stream('a')[Symbol.asyncIterator]();
    await ranges.next();
    await destination.replace('a', Buffer.alloc(9 * 2 ** 20, 2));
    await expect(ranges.next()).rejects.toMatchObject({ code: 'CONFLICT' });
  });

  it('retries a conditional write that met another', async () => {
    inject(/^PUT/, 409);
    expect(await open({ retryMs: 60_000 }).create('a', DATA)).toBe(true);
  });

  it.each(['hang', 'hang-body', 'reset'] as const)('gives up after a lasting %s', async (fault) => {
    await open().create('a', DATA);
    server.fault = () => fault;
    await expect(open({ idleMs: 100, retryMs: 0 }).read('a')).rejects.toMatchObject({
      code: 'UNREACHABLE',
      message: expect.stringContaining(`cannot read ${location()}/a: `),
    });
  });

  it('aborts a call when it is closed', async () => {
    const destination = open({ idleMs: 3_600_000 });
    server.fault = () => {
      destination.close();
      return 'hang';
    };
    await expect(destination.read('a')).rejects.toMatchObject({ code: 'CANCELLED' });
  });

  it.each([
    ['UNAUTHENTICATED', NO_KEYS],
    ['UNAUTHENTICATED', { AWS_ACCESS_KEY_ID: 'unknown' }],
    ['UNAUTHENTICATED', { AWS_SECRET_ACCESS_KEY: 'wrong' }],
    ['NOT_ALLOWED', { AWS_ACCESS_KEY_ID: 'reader' }],
    ['USAGE', { AWS_ENDPOINT_URL_S3: 'no-scheme' }],
    ['USAGE', { AWS_ENDPOINT_URL_S3: 'no-scheme:9000' }],
  ])('reports %s with %o', async (code, env) => {
    setEnv(env);
    await expect(open().create('a', DATA)).rejects.toMatchObject({ code });
  });

  it('does not mistake a missing bucket for an empty one', async () => {
    await expect(open({}, 's3://missing').read('a')).rejects.toThrow('the bucket does not exist');
  });

  it('takes the endpoint, the region and the keys from a profile', async () => {
    const profile = `[profile backups]
endpoint_url = ${server.endpoint}
region = eu-north-1
aws_access_key_id = writer
aws_secret_access_key = ${SECRET_KEY}`;
    const file = sandbox.path('config');
    await writeFile(file, profile);
    setEnv({ ...NO_KEYS, AWS_ENDPOINT_URL: '', AWS_CONFIG_FILE: file, AWS_PROFILE: 'backups' });
    const requests = recordRequests();
    await expectAccess();
    expect(requests()[0]!.headers.authorization).toContain('/eu-north-1/');
  });

  it('exchanges a web identity token for keys', async () => {
    const sts = createServer((_request, response) =>
      response.end(`<Response><AssumeRoleWithWebIdentityResult><Credentials>
        <AccessKeyId>writer</AccessKeyId><SecretAccessKey>${SECRET_KEY}</SecretAccessKey>
        </Credentials></AssumeRoleWithWebIdentityResult></Response>`),
    );
    await once(sts.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => sts.close().closeAllConnections());
    await writeFile(sandbox.path('token'), 'token');
    setEnv({
      ...NO_KEYS,
      AWS_ENDPOINT_URL_STS: `http://127.0.0.1:${(sts.address() as AddressInfo).port}`,
      AWS_WEB_IDENTITY_TOKEN_FILE: sandbox.path('token'),
      AWS_ROLE_ARN: 'arn:aws:iam::123456789012:role/archiver',
    });
    await expectAccess();
  });

  it('has the server encrypt every kind of write', async () => {
    const destination = open({ sse: 'AES256' });
    await destination.create('1', DATA);
    await destination.replace('2', DATA);
    await destination.upload('3', (write) => write(DATA));
    for (const name of ['1', '2', '3']) {
      const head = await server.client.headObject({ Bucket: BUCKET, Key: `${prefix}/${name}` });
      expect(head.ServerSideEncryption).toBe('AES256');
      expect(await buffer(open().stream(name))).toEqual(DATA);
    }
  });

  it('names the KMS key', async () => {
    // The server has no key management service.
    const fault = vi.fn<S3Server['fault']>(() => 200);
    server.fault = fault;
    await open({ sseKmsKeyId: 'alias/rkv' }).create('a', DATA);
    expect(fault.mock.calls[0]![0].headers).toMatchObject({
      'x-amz-server-side-encryption': 'aws:kms',
      'x-amz-server-side-encryption-aws-kms-key-id': 'alias/rkv',
    });
  });

  it('follows through an outage, and restores the point before a flush, with the commands that we deploy', async () => {
    const cluster = await sandbox.up(['-n', '1', '--shards', '1']);
    const { addresses } = cluster.nodes[0]!;
    const redis = new Redis(`redis://${addresses.redis}`);
    onTestFinished(() => redis.disconnect());
    await symlink(join(PROJECT, 'bin/run.js'), sandbox.path('rkv'));
    const archive = `s3://${BUCKET}/orders`;
    const run = execa({
      cwd: sandbox.path(),
      stdin: 'ignore',
      env: {
        PATH: `${sandbox.path()}:${process.env.PATH}`,
        HOME: sandbox.home,
        TMPDIR: sandbox.temp,
        RKV_ENDPOINTS: addresses.grpc!,
        ARCHIVE: archive,
        ARCHIVER_FLAGS: '--interval 500ms',
      },
    });
    const chart = (script: string, ...args: string[]) =>
      run('bash', ['-e', join(PROJECT, 'configs/helm/rkv/files', script), ...args]);
    async function nextPoint(): Promise<void> {
      const now = Date.now();
      await waitFor(
        'a new point',
        async () => {
          const response = await fetch(`http://${addresses.http}/v1/status`);
          return ((await response.json()) as ClusterStatus).cluster.archive!.lastPointAt! > now;
        },
        60_000,
      );
    }

    await redis.set('before', 1);
    const first = chart('archiver.sh', '--interval=500ms', '--sse=AES256');
    onTestFinished(() => void first.kill());
    let log = '';
    first.stderr.on('data', (text) => {
      log += text;
    });
    await Promise.race([nextPoint(), first]);
    server.fault = () => 'reset';
    await Promise.all(Array.from({ length: 1000 }, (_, i) => redis.set(`order:${i}`, i)));
    await expect.poll(() => log).toContain(`cannot write ${archive}/`);
    server.fault = () => null;
    await nextPoint();
    first.kill();
    await first;

    await redis.flushall();
    const unit = await readFile(join(PROJECT, 'configs/systemd/rkv-archiver.service'), 'utf8');
    const second = run('bash', ['-c', `exec ${/^ExecStart=(.*)/m.exec(unit)![1]}`]);
    onTestFinished(() => void second.kill());
    await Promise.race([nextPoint(), second]);
    second.kill();
    expect((await second).stderr).not.toMatch(/warning/i);
    expect(await open({}, archive).listDirectories()).toHaveLength(1);

    setEnv({ AWS_ACCESS_KEY_ID: 'reader' });
    const listing = await chart('restore.sh').catch((error: ExecaError) => error);
    expect(listing.exitCode).toBe(2);
    const id = /flush.*?(c\d+p\d+)/is.exec(String(listing.stdout))![1]!;
    expect(await sandbox.json(['backup', 'list', archive, '--key', 'order:999'])).toMatchObject({
      changes: [{ change: 'flush', before: { id } }, { change: 'write' }],
    });
    await chart('restore.sh', 'restore', archive, `--at=${id}`);
    expect([await redis.dbsize(), await redis.get('order:999')]).toEqual([1001, '999']);
  });

  describeDestination(location);
});
