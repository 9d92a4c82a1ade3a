/** A real S3 server, SeaweedFS, on loopback and behind a proxy that injects faults. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { S3 } from '@aws-sdk/client-s3';
import { vi } from 'vitest';
import { freePort } from '../../scripts/lib/free-port.js';
import { canRunNightly } from './dependencies.js';

export const hasS3Server = (): boolean => canRunNightly('weed', ['version']);

export const BUCKET = 'backups';
/** Of the access keys `writer` and `reader`. */
export const SECRET_KEY = 'the-secret-key';

/** A number is an HTTP status. The last three strike after the server has handled the request. */
export type S3Fault = number | 'reset' | 'hang' | 'lose-response' | 'cut-body' | 'hang-body';

const identity = (name: string, actions: string[]) => ({
  name,
  actions,
  credentials: [{ accessKey: name, secretKey: SECRET_KEY }],
});

export class S3Server {
  /** Called for each request to `endpoint`. */
  fault: (request: IncomingMessage) => S3Fault | null = () => null;
  /** Bypasses the proxy. */
  client!: S3;
  readonly #proxy = createServer((incoming, response) => this.#forward(incoming, response));
  /** The server creates these outside its directory, whatever TMPDIR is. */
  readonly #sockets: string[] = [];
  #child: ChildProcess | undefined;
  #dir = '';
  #port = 0;

  /** Has a host name, because the SDK always uses path style with an IP address. */
  get endpoint(): string {
    return `http://localhost:${(this.#proxy.address() as AddressInfo).port}`;
  }

  /** Connects to this server, whatever AWS configuration the machine has. */
  get env(): Record<string, string> {
    const inherited = Object.keys(process.env).filter((name) => name.startsWith('AWS_'));
    return {
      ...Object.fromEntries(inherited.map((name) => [name, ''])),
      AWS_ENDPOINT_URL: this.endpoint,
      AWS_ACCESS_KEY_ID: 'writer',
      AWS_SECRET_ACCESS_KEY: SECRET_KEY,
      AWS_CONFIG_FILE: '/dev/null',
      AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
      AWS_EC2_METADATA_DISABLED: 'true',
    };
  }

  async start(): Promise<void> {
    this.#dir = await mkdtemp(join(tmpdir(), 'rkv-s3-'));
    this.#port = await freePort();
    const identities = [identity('writer', ['Admin']), identity('reader', ['Read', 'List'])];
    await writeFile(join(this.#dir, 's3.json'), JSON.stringify({ identities }));
    const flags = `server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false
      -master.raftHashicorp -master.electionTimeout=500ms -master.volumeSizeLimitMB=256
      -volume.max=30 -volume.minFreeSpace=0 -volume.preStopSeconds=0 -filer.localSocket=filer.sock
      -s3 -s3.config=s3.json -s3.localSocket=s3.sock -s3.port.iceberg=0`.split(/\s+/);
    for (const part of ['master', 'volume', 'filer', 's3']) {
      const port = part === 's3' ? this.#port : await freePort();
      const grpcPort = await freePort();
      flags.push(`-${part}.port=${port}`, `-${part}.port.grpc=${grpcPort}`);
      this.#sockets.push(`/tmp/seaweedfs-${part}-grpc-${grpcPort}.sock`);
    }
    const env = { PATH: process.env.PATH, TMPDIR: this.#dir, WEED_S3_SSE_KEY: SECRET_KEY };
    this.#child = spawn('weed', flags, { cwd: this.#dir, env, stdio: 'ignore' });
    await once(this.#proxy.listen(0, '127.0.0.1'), 'listening');
    vi.stubEnv('AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED', 'true');
    this.client = new S3({
      endpoint: `http://127.0.0.1:${this.#port}`,
      region: 'us-east-1',
      credentials: { accessKeyId: 'writer', secretAccessKey: SECRET_KEY },
    });
    vi.unstubAllEnvs();
    const wait = { timeout: 90_000, interval: 200 };
    await vi.waitFor(() => this.client.createBucket({ Bucket: BUCKET }), wait);
    // A new server delays one of its first writes by 15 s, which must not hit a test's timeout.
    for (const Key of ['1', '2', '3', '4', '5', '6'])
      await vi.waitFor(() => this.client.putObject({ Bucket: BUCKET, Key, Body: 'x' }), wait);
  }

  async stop(): Promise<void> {
    this.client?.destroy();
    this.#proxy.close().closeAllConnections();
    if (this.#child?.kill('SIGKILL')) await once(this.#child, 'exit');
    for (const path of [this.#dir, ...this.#sockets])
      await rm(path, { recursive: true, force: true });
  }

  #forward(incoming: IncomingMessage, response: ServerResponse): void {
    const fault = this.fault(incoming);
    if (fault === 'reset') response.destroy();
    else if (typeof fault === 'number')
      incoming.resume().on('end', () => response.writeHead(fault).end());
    else if (fault !== 'hang') this.#relay(incoming, response, fault);
  }

  #relay(incoming: IncomingMessage, response: ServerResponse, fault: S3Fault | null): void {
    const { method, headers, url: path } = incoming;
    const target = { host: '127.0.0.1', port: this.#port, method, headers, path };
    const upstream = request(target, (reply) => {
      response.writeHead(reply.statusCode!, reply.headers);
      if (fault === null) reply.pipe(response);
      else if (fault === 'lose-response') response.destroy();
      else
        reply.once('data', (bytes: Buffer) =>
          response.write(bytes.subarray(0, 1), () => fault === 'cut-body' && response.destroy()),
        );
    });
    incoming.pipe(upstream).on('error', () => response.destroy());
    response.on('close', () => upstream.destroy());
  }
}
