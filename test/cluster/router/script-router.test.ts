import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { PROBE_DATABASE } from '../../../src/api/limits.js';
import { bulk } from '../../../src/api/reply.js';
import { LINEARIZABLE } from '../../../src/api/request.js';
import { ALL_GRANTS } from '../../../src/api/users.js';
import type { DefineInvalidation } from '../../../src/cluster/router/cache-invalidation.js';
import { ScriptRouter } from '../../../src/cluster/router/script-router.js';
import type { Router } from '../../../src/cluster/router/types.js';
import { systemClock } from '../../../src/common/clock.js';
import { RkvError } from '../../../src/common/errors.js';
import type { MonoMs } from '../../../src/common/time.js';
import { Permissions } from '../../../src/kv/access/permissions.js';
import { FETCH_SCRIPTS } from '../../../src/kv/commands/scripting.js';
import { encodeExec } from '../../../src/kv/commands/transaction.js';
import { BufferedTxn } from '../../../src/kv/execution/buffered-txn.js';
import { groupRequest, type Request, toRequest } from '../../../src/kv/request.js';
import {
  MAX_STORED_SCRIPTS,
  ScriptStore,
  storedScripts,
} from '../../../src/kv/scripting/script-store.js';
import { MAX_SCRIPT_BYTES, sha1Hex } from '../../../src/kv/scripting/source.js';
import {
  command,
  longBudget,
  MemoryKeyspace,
  plain,
  type Token,
} from '../../kv/support/memory-keyspace.js';

const SCRIPT = 'return 7';
const SHA = sha1Hex(bulk(SCRIPT));
const largeScript = (n: number): string => `return ${n} --`.padEnd(MAX_SCRIPT_BYTES, 'x');

let keyspace: MemoryKeyspace;
let routed: Request[];
let isStoreDown: boolean;

beforeEach(() => {
  keyspace = new MemoryKeyspace();
  keyspace.budget = longBudget();
  routed = [];
  isStoreDown = false;
});

const nameOf = (work: Request): string => (work.kind === 'command' ? work.name : work.kind);

const router: Router = {
  execute(request, done) {
    keyspace.advance(1);
    routed.push(request.work);
    const fails = isStoreDown && nameOf(request.work) === FETCH_SCRIPTS;
    done(fails ? new RkvError('NO_LEADER', 'no leader') : keyspace.execute(request.work));
  },
};

type Client = (name: string, ...args: Token[]) => unknown;

/** Reaches no other node. */
const isolated: DefineInvalidation = (invalidate) => async (cache) => invalidate(cache);

const newCache = (): ScriptRouter =>
  new ScriptRouter(
    router,
    {
      clock: { ...systemClock, monotonic: () => Number(keyspace.now) as MonoMs },
      clusterNow: () => keyspace.now,
      usesLeases: () => false,
    },
    isolated,
  );

const startNode = (): Client => connect(newCache());

const READER = new Permissions({ ...ALL_GRANTS, rights: ['read'] }).encoded;

function connect(cache: ScriptRouter, user?: string, scriptPermissions?: Uint8Array): Client {
  return (name, ...args) => {
    let result: unknown;
    cache.execute(
      {
        work: toRequest(command(name, ...args)),
        ...(user && { user }),
        ...(scriptPermissions && { scriptPermissions }),
        requestId: null,
        read: LINEARIZABLE,
        deadline: Infinity as MonoMs,
      },
      (response) => {
        result = response instanceof RkvError ? response.code : plain(response);
      },
    );
    return result;
  };
}

it.each([
  [{ rights: ['read'] }, false],
  [{ writeKeys: [] }, false],
  [{ rights: ['read', '+incr'] }, true],
  [{ rights: ['read', '+set|key'] }, true],
  [{ rights: ['read', '+flushdb'] }, true],
  [{ rights: ['read', '(+lpush ~jobs)'] }, true],
])('routes the scripts of a user with %j as writes: %s', (grants, isWrite) => {
  const client = connect(newCache(), 'ann', new Permissions({ ...ALL_GRANTS, ...grants }).encoded);
  expect(client('eval', SCRIPT, 0)).toBe(7);
  expect(client('script|load', SCRIPT)).toBe(SHA);
  expect(routed.map((request) => request.isWrite)).toEqual([isWrite, true]);
});

it("keeps a read-only user's script linearizable, and deduplicated if it has a client's ID", () => {
  const execute = vi.spyOn(router, 'execute');
  onTestFinished(() => execute.mockRestore());
  const work = toRequest(command('eval', SCRIPT, 0));
  const read = { kind: 'stale', maxStalenessMs: 1000 } as const;
  const clientId = { session: 's', sequence: 1, ackWatermark: 1, firstAttemptAt: keyspace.now };
  for (const requestId of [null, clientId])
    newCache().execute(
      { work, requestId, read, deadline: 0 as MonoMs, scriptPermissions: READER },
      () => undefined,
    );
  expect(execute.mock.calls.map(([request]) => request)).toMatchObject([
    { read: LINEARIZABLE },
    { work: { isWrite: true } },
  ]);
});

it('fetches a script loaded through another node once', () => {
  const [a, b] = [startNode(), startNode()];
  expect(a('script|load', SCRIPT)).toBe(SHA);
  expect(keyspace.mutations[0]?.ref.bucket).toBe(0);
  expect([b('evalsha', SHA, 0), b('evalsha_ro', SHA.toUpperCase(), 0)]).toEqual([7, 7]);
  expect(routed.map(nameOf)).toEqual(['script|load', FETCH_SCRIPTS, 'eval', 'eval_ro']);
});

it('keeps a script sent with EVAL, unless it does not compile', () => {
  const node = startNode();
  node('script|flush');
  node('eval', SCRIPT, 0);
  node('eval', '(', 0);
  keyspace.advance(60_000);
  expect(node('evalsha', SHA, 0)).toBe(7);
  expect(node('script|exists', SHA, sha1Hex(bulk('(')), 'short')).toEqual([1, 0, 0]);
});

it('applies a flush on the nodes that it does not reach', () => {
  const [a, b, c] = [startNode(), startNode(), startNode()];
  a('script|load', SCRIPT);
  b('evalsha', SHA, 0);
  c('eval', SCRIPT, 0);
  a('script|flush');
  expect(a('evalsha', SHA, 0)).toMatch(/^-NOSCRIPT/);
  expect(b('script|exists', SHA)).toEqual([0]);
  keyspace.advance(1000);
  expect(c('evalsha', SHA, 0)).toMatch(/^-NOSCRIPT/);
});

it('runs cached scripts while the store is unavailable', () => {
  const node = startNode();
  node('script|load', SCRIPT);
  keyspace.advance(60_000);
  isStoreDown = true;
  expect(node('evalsha', SHA, 0)).toBe(7);
  expect(startNode()('evalsha', SHA, 0)).toBe('NO_LEADER');
});

it('sends a script only once per transaction', () => {
  const sha = startNode()('script|load', largeScript(1)) as string;
  const commands = [command('evalsha', sha, 9), ...Array(20).fill(command('evalsha', sha, 0))];
  const { name, args } = encodeExec({ watched: [], commands }, 0);
  expect(startNode()(name, ...args)).toEqual([
    expect.stringMatching(/Number of keys/),
    ...Array(20).fill(1),
  ]);
  expect(routed.at(-1)?.bytes).toBeLessThan(2 * MAX_SCRIPT_BYTES);
});

it('never evicts the stored scripts of a user that may write', () => {
  const node = startNode();
  const shas = Array.from({ length: 14 }, (_, i) => node('script|load', largeScript(i)) as string);
  expect(startNode()('script|exists', ...shas)).toEqual(Array(14).fill(1));
});

it("evicts a reader's oldest scripts from the store and from the node", () => {
  const node = connect(newCache(), 'reader', READER);
  const shas = Array.from({ length: 40 }, (_, i) => {
    node('script|load', SCRIPT);
    return node('script|load', largeScript(i)) as string;
  });
  expect(startNode()('script|exists', ...shas, SHA)).toEqual([
    ...Array(29).fill(0),
    ...Array(12).fill(1),
  ]);
  expect(node('evalsha', shas[0] as string, 0)).toMatch(/^-NOSCRIPT/);
  expect(node('script|load', `${largeScript(0)}x`)).toMatch(/exceeds the limit/);
});

it("keeps a user's stored scripts when others, with similar names, load too many", () => {
  const node = newCache();
  for (const user of [undefined, 'ap', 'app', 'app2']) connect(node, user)('script|load', SCRIPT);
  for (const user of [undefined, 'ap', 'app2']) {
    const other = connect(node, user, READER);
    for (let i = 0; i < 13; i++) other('script|load', largeScript(i));
  }
  const reader = connect(newCache(), 'reader');
  expect(reader('script|exists', sha1Hex(bulk(largeScript(0))), SHA)).toEqual([0, 1]);
  expect(reader('evalsha', SHA, 0)).toBe(7);
});

it("keeps a user's cached scripts when others fill the node, and bounds the total", () => {
  const node = new ScriptRouter(
    { execute: ({ work }, done) => done(nameOf(work) === FETCH_SCRIPTS ? [0, []] : [0]) },
    {
      clock: { ...systemClock, monotonic: () => 0 as MonoMs },
      clusterNow: () => keyspace.now,
      usesLeases: () => false,
    },
    isolated,
  );
  const isCached = (user: string, script: string) =>
    (connect(node, user)('script|exists', sha1Hex(bulk(script))) as number[])[0];
  const scripts = Array.from({ length: 30 }, (_, i) => largeScript(i));
  connect(node, 'app')('eval', SCRIPT, 0);
  for (const user of 'abcde') for (const script of scripts) connect(node, user)('eval', script, 0);
  expect(isCached('app', SCRIPT)).toBe(1);
  expect(isCached('a', SCRIPT)).toBe(0);
  expect(isCached('a', largeScript(0))).toBe(0);
  expect(isCached('a', largeScript(29))).toBe(1);
});

it('limits the number of stored scripts per user', () => {
  const txn = new BufferedTxn(keyspace, 0, keyspace.budget);
  vi.spyOn(txn, 'charge').mockReturnValue();
  const store = new ScriptStore(txn);
  const sha = (n: number): string => String(n).padStart(40, '0');
  store.add('app', sha(0), bulk('kept'), true);
  for (let n = 1; n <= MAX_STORED_SCRIPTS + 1; n++) store.add('other', sha(n), bulk(''), true);
  expect([0, 1, 2].map((n) => store.get(sha(n)) !== null)).toEqual([true, false, true]);
});

it('tells a restore the owner of each stored script', () => {
  const txn = new BufferedTxn(keyspace, 0, keyspace.budget);
  for (const owner of ['', 'app']) new ScriptStore(txn).add(owner, SHA, bulk(SCRIPT), false);
  const elements = txn.key(bulk('{06S}scripts'), PROBE_DATABASE).range({ from: '', to: null });
  expect(storedScripts([...elements])).toEqual(
    ['', 'app'].map((owner) => ({ owner, source: bulk(SCRIPT) })),
  );
});

it('counts the permissions of each member against the size of a forwarded group', () => {
  const work = groupRequest(Array(256).fill(toRequest(command('eval', SCRIPT, 0))));
  const scriptPermissions = Buffer.concat([READER, Buffer.alloc(100_000, ' ')]);
  const done = vi.fn();
  newCache().execute(
    { work, requestId: null, read: LINEARIZABLE, deadline: 0 as MonoMs, scriptPermissions },
    done,
  );
  expect(routed).toHaveLength(0);
  expect(done).toHaveBeenCalledWith(expect.objectContaining({ code: 'LIMIT' }));
});

it.each([
  ['-- flags=allow-oom', true],
  ['#!lua\n-- flags=allow-oom', true],
  ['#!lua flags=allow-stale,allow-oom', false],
  ['#!lua flags=no-writes', false],
])('decides by the start %j whether a full disk rejects a script', (start, growsData) => {
  const [call, script] = [startNode(), `${start}\n${SCRIPT}`];
  expect([call('eval', script, 0), call('evalsha', sha1Hex(bulk(script)), 0)]).toEqual([7, 7]);
  expect(routed).toMatchObject([{ growsData }, { growsData }]);
});
