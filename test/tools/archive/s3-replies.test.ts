/** Replies that S3 servers may give, but SeaweedFS does not. They come from a mock on loopback. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { devNull } from 'node:os';
import { buffer } from 'node:stream/consumers';
import { expect, it, onTestFinished, vi } from 'vitest';
import { GIB, MIB } from '../../../src/config/units.js';
import { DEFAULT_LIMITS } from '../../../src/tools/archive/s3/connection.js';
import { MAX_PARTS, partBytes } from '../../../src/tools/archive/s3/multipart-upload.js';
import { S3Destination } from '../../../src/tools/archive/s3/s3-destination.js';

type Step = 'begin' | 'part' | 'complete' | 'other';
type Reply = readonly [status: number, body: string];

const errorBody = (code: string) => `<Error><Code>${code}</Code><Message>no</Message></Error>`;
const SUCCESS: Record<Step, string> = {
  begin: '<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>',
  part: '',
  complete: '<CompleteMultipartUploadResult><ETag>e</ETag></CompleteMultipartUploadResult>',
  other: '',
};

function stepOf(method: string | undefined, query: URLSearchParams): Step {
  if (query.has('partNumber')) return 'part';
  if (method !== 'POST') return 'other';
  return query.has('uploads') ? 'begin' : 'complete';
}

/** @param fault - Returns a reply in place of the successful one. */
async function open(fault: (step: Step) => Reply | undefined, retryMs = 60_000) {
  const partSizes: number[] = [];
  const server = createServer(async (request, response) => {
    const { length } = await buffer(request);
    const step = stepOf(request.method, new URL(request.url!, 'http://mock').searchParams);
    if (step === 'part') partSizes.push(length);
    const [status, body] = fault(step) ?? [200, SUCCESS[step]];
    response.writeHead(status, step === 'part' ? { etag: 'e' } : {}).end(body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  for (const name of Object.keys(process.env))
    if (name.startsWith('AWS_')) vi.stubEnv(name, undefined);
  for (const [name, value] of Object.entries({
    AWS_ENDPOINT_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    AWS_ACCESS_KEY_ID: 'dummy',
    AWS_SECRET_ACCESS_KEY: 'dummy',
    AWS_REGION: 'us-east-1',
    AWS_CONFIG_FILE: devNull,
    AWS_SHARED_CREDENTIALS_FILE: devNull,
    AWS_EC2_METADATA_DISABLED: 'true',
    // Leaves all retries to rkv.
    AWS_MAX_ATTEMPTS: '1',
  }))
    vi.stubEnv(name, value);
  const limits = { ...DEFAULT_LIMITS, retryMs, transferRetryMs: retryMs };
  const destination = new S3Destination('s3://bucket/a', {}, limits);
  onTestFinished(() => {
    destination.close();
    server.close().closeAllConnections();
    vi.unstubAllEnvs();
  });
  const upload = (bytes = 1, estimate = 0) =>
    destination.upload('b', (write) => write(Buffer.alloc(bytes)), estimate);
  return { destination, upload, partSizes };
}

it('sizes the parts for an object well above its estimate, up to 2 TB', () => {
  expect([partBytes(0), partBytes(30 * GIB)]).toEqual([16 * MIB, 16 * MIB]);
  for (const estimate of [40 * GIB, 63 * GIB, 500 * GIB, 2e12]) {
    expect(MAX_PARTS * partBytes(estimate)).toBeGreaterThanOrEqual(4 * estimate);
    expect(partBytes(estimate)).toBeLessThan(estimate / 2000);
  }
});

it('uploads equal parts', async () => {
  const { upload, partSizes } = await open(() => undefined);
  await upload(35 * MIB, 40 * GIB);
  expect(partSizes).toEqual([17 * MIB, 17 * MIB, MIB]);
});

it.each<[Step, Reply]>([
  ['part', [400, errorBody('ThrottlingException')]],
  ['part', [400, errorBody('SlowDown')]],
  ['begin', [403, errorBody('RequestLimitExceeded')]],
  ['complete', [200, `${errorBody('InternalError')}\n`]],
  ['complete', [200, '  \n']],
])('repeats the step %s after %j', async (failing, reply) => {
  let tries = 0;
  const { upload } = await open((step) => (step === failing && ++tries === 1 ? reply : undefined));
  await upload();
  expect(tries).toBe(2);
});

it('takes no error with the status 200 for a success', async () => {
  const reply: Reply = [200, `<?xml version="1.0"?>\n${errorBody('InternalError')}\r\n`];
  const { destination, upload } = await open(
    (step) => (step === 'complete' || step === 'other' ? reply : undefined),
    0,
  );
  const failure = { code: 'OVERLOADED', message: expect.stringContaining('InternalError') };
  await expect(upload()).rejects.toMatchObject(failure);
  await expect(destination.create('b', Buffer.of(1))).rejects.toMatchObject(failure);
  await expect(destination.listDirectories()).rejects.toMatchObject(failure);
  // An object may contain anything.
  expect(String(await destination.read('b'))).toBe(reply[1]);
});

it('says how to read an object in Glacier', async () => {
  const { destination } = await open(() => [403, errorBody('InvalidObjectState')]);
  await expect(destination.read('b')).rejects.toMatchObject({
    message: expect.stringContaining('Glacier'),
    details: { hint: expect.stringContaining('restore-object') },
  });
});
