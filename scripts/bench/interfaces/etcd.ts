/** Three etcd members, with clients on their leader. */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { execa } from 'execa';
import { freePort } from '../../lib/free-port.js';
import { waitFor } from '../../lib/process.js';
import type { Scope } from '../../lib/scope.js';
import { type Coordinator, connectGrpc, connectHttp, type Store } from './store.js';

const LEASE_SECONDS = 600;
/** The JSON gateway refuses a reply of more than 4 MiB. */
const PAGE_KEYS = 5000;

export const etcdctl = (endpoints: string, ...args: string[]) =>
  execa('etcdctl', ['--endpoints', endpoints, ...args], { env: { ETCDCTL_API: '3' } });

/** Returns the leader's address, and the process IDs. */
export async function startEtcd(scope: Scope) {
  const freeUrl = async () => `http://127.0.0.1:${await freePort()}`;
  const members = await Promise.all(
    ['m1', 'm2', 'm3'].map(async (name) => ({
      name,
      client: await freeUrl(),
      peer: await freeUrl(),
    })),
  );
  const pids = members.map(({ name, client, peer }) => {
    const args = [
      `--name=${name}`,
      `--data-dir=${scope.tempDir('etcd')}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=${members.map((member) => `${member.name}=${member.peer}`)}`,
      '--max-txn-ops=10000',
      '--max-request-bytes=10000000',
    ];
    return scope.adopt(spawn('etcd', args, { stdio: 'ignore' })).pid!;
  });
  const address = await waitFor('etcd to elect a leader', async () => {
    const { stdout } = await etcdctl(
      members.map(({ client }) => client).join(),
      'endpoint',
      'status',
    );
    return /^http:\/\/([^,]+),.* true, false,/m.exec(stdout)?.[1];
  });
  return { address, pids };
}

interface Range {
  readonly kvs?: readonly Record<'key' | 'value', Buffer | string>[];
}

/** The key-value methods, which are the same in gRPC and in its JSON gateway. */
interface Kv {
  range(message: object): Promise<Range>;
  put(message: object): Promise<unknown>;
  txn(message: object): Promise<Range[]>;
  encode(text: string): Buffer | string;
  decode(bytes: Buffer | string): string;
}

/** `~` follows every character of the benchmark's keys. */
const prefixRange = (prefix: string, encode: Kv['encode']) => ({
  key: encode(prefix),
  rangeEnd: encode(`${prefix}~`),
});

function toStore({ range, put, txn, encode, decode }: Kv): Store {
  const values = ({ kvs = [] }: Range) => kvs.map(({ value }) => decode(value));
  const pair = (key: string, value: string) => ({ key: encode(key), value: encode(value) });
  return {
    get: async (key) => values(await range({ key: encode(key) }))[0]!,
    put: (key, value) => put(pair(key, value)),
    getMany: async (keys) =>
      (await txn({ success: keys.map((key) => ({ requestRange: { key: encode(key) } })) })).flatMap(
        values,
      ),
    putMany: (pairs) => txn({ success: pairs.map((each) => ({ requestPut: pair(...each) })) }),
    async scan(prefix) {
      const found: string[] = [];
      const request = { ...prefixRange(prefix, encode), limit: PAGE_KEYS };
      for (;;) {
        const page = await range(request);
        found.push(...values(page));
        const last = page.kvs?.[PAGE_KEYS - 1];
        if (last === undefined) return found;
        request.key = encode(`${decode(last.key)}\0`);
      }
    },
  };
}

export function etcdOverHttp(scope: Scope, address: string): Store {
  const http = connectHttp(scope, address);
  // The gateway knows only the fields' names in the .proto file.
  const toJson = (message: object) =>
    JSON.stringify(message).replace(
      /"(range|request)(End|Range|Put)":/g,
      (_, first, second) => `"${first}_${second.toLowerCase()}":`,
    );
  const post = async (name: string, message: object) =>
    JSON.parse(await http('POST', `/v3/kv/${name}`, toJson(message)));
  return toStore({
    range: (message) => post('range', message),
    put: (message) => post('put', message),
    txn: async (message) =>
      (await post('txn', message)).responses.map(
        (each: { response_range: Range }) => each.response_range,
      ),
    encode: (text) => Buffer.from(text).toString('base64'),
    decode: (bytes) => String(Buffer.from(String(bytes), 'base64')),
  });
}

export function etcdOverGrpc(scope: Scope, address: string): Store & Coordinator {
  const { unary, duplex } = connectGrpc(scope, address, join(import.meta.dirname, 'etcd.proto'));
  const txn = unary<{ responses: { responseRange: Range }[] }>([
    '/etcdserverpb.KV/Txn',
    'TxnRequest',
    'TxnResponse',
  ]);
  const grantLease = unary(['/etcdserverpb.Lease/LeaseGrant', 'LeaseGrantRequest', 'Empty']);
  const lock = unary<{ key: Buffer }>(['/v3lockpb.Lock/Lock', 'LockRequest', 'LockResponse']);
  const unlock = unary(['/v3lockpb.Lock/Unlock', 'UnlockRequest', 'Empty']);
  const encode = (text: string) => Buffer.from(text);
  let leases = 0;
  return {
    ...toStore({
      range: unary(['/etcdserverpb.KV/Range', 'RangeRequest', 'RangeResponse']),
      put: unary(['/etcdserverpb.KV/Put', 'PutRequest', 'Empty']),
      txn: async (message) => (await txn(message)).responses.map((each) => each.responseRange),
      encode,
      decode: String,
    }),
    async watch(prefix, count) {
      const call = duplex(['/etcdserverpb.Watch/Watch', 'WatchRequest', 'WatchResponse']);
      call.write({ createRequest: prefixRange(prefix, encode) });
      const responses = call[Symbol.asyncIterator]();
      await responses.next();
      const receive = async () => {
        for (let seen = 0; seen < count;) seen += (await responses.next()).value.events.length;
        call.on('error', () => undefined).cancel();
      };
      return { received: receive() };
    },
    async contender(name) {
      const lease = ++leases;
      await grantLease({ ttl: LEASE_SECONDS, id: lease });
      return async () => {
        const { key } = await lock({ name: encode(name), lease });
        return () => unlock({ key });
      };
    },
  };
}
