/** What a script gains by corrupting its interpreter. The tests write to its memory directly. */

import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { ALL_GRANTS, type Grants } from '../../../src/api/users.js';
import { Permissions } from '../../../src/kv/access/permissions.js';
import { findSpec } from '../../../src/kv/commands/table.js';
import { BufferedTxn } from '../../../src/kv/execution/buffered-txn.js';
import { toRequest } from '../../../src/kv/request.js';
import { Invocation } from '../../../src/kv/scripting/invocation.js';
import { LuaInstance } from '../../../src/kv/scripting/wasm.js';
import { command, longBudget, MemoryKeyspace, plain } from '../support/memory-keyspace.js';

const READER: Grants = { ...ALL_GRANTS, rights: ['read'] };
const CORRUPT = /^-ERR the script was aborted \(.*memory is corrupt\); nothing was written/;

let keyspace: MemoryKeyspace;
/** The instance that ran the last script. */
let instance: LuaInstance;

beforeEach(() => {
  keyspace = new MemoryKeyspace();
  const { release } = LuaInstance.prototype;
  vi.spyOn(LuaInstance.prototype, 'release').mockImplementation(function (
    this: LuaInstance,
    pointer,
  ) {
    instance = this;
    release.call(this, pointer);
  });
});

afterEach(() => vi.restoreAllMocks());

function execute(user: string, name: string, args: string[], grants?: Grants): unknown {
  const permissions = grants ? new Permissions(grants).encoded : null;
  return plain(
    keyspace.execute({
      ...toRequest(command(name, ...args)),
      scriptIdentity: { user, permissions },
    }),
  );
}

const run = (user: string, script: string, grants?: Grants): unknown =>
  execute(user, 'eval', [script, '0'], grants);

/** Calls `edit` with the address of each copy of the text in the last instance's memory. */
function corrupt(text: string, edit: (heap: Buffer, address: number) => void): void {
  const { heap } = instance;
  for (let at = heap.indexOf(text); at >= 0; at = heap.indexOf(text, at + 1)) edit(heap, at);
}

it('confines corruption to one user with one set of permissions', () => {
  const script = "return 'original'";
  const others = () => [run('', script), run('alice', script, READER), run('mallory', script)];
  others();
  run('mallory', script, READER);
  corrupt('original', (heap, address) => heap.write('tampered', address));
  expect(run('mallory', script, READER)).toBe('tampered');
  expect(others()).toEqual(['original', 'original', 'original']);
});

it("compiles a loaded script in its user's interpreter", () => {
  run('', 'return 1');
  const ofDefaultUser = instance;
  execute('alice', 'script|load', ["return 'a secret'"]);
  expect(instance.heap.includes('a secret')).toBe(true);
  expect(ofDefaultUser.heap.includes('a secret')).toBe(false);
});

it.each([
  ['eval', READER, /^-ERR ACL failure/],
  ['eval_ro', ALL_GRANTS, /not allowed from read-only scripts/],
])('checks the calls of an altered script: %s', (name, grants, error) => {
  const args = ["return redis.call('strlen', 'k')", '0'];
  expect(execute('bob', name, args, grants)).toBe(0);
  corrupt('strlen', (heap, address) => heap.write('unlink', address));
  expect(execute('bob', name, args, grants)).toMatch(error);
});

it('counts the receivers of a message only if the script uses the reply', () => {
  const script = `redis.call('publish', 'a', '') redis.pcall('spublish', 'a', '')
    local count = redis.call('publish', 'b', '')
    local _, protected = pcall(redis.call, 'spublish', 'c', '')
    local function send() return redis.call('publish', 'dd', '') end
    return {count, protected, send()}`;
  expect(keyspace.run('eval', script, 0)).toEqual([9, 7, 10]);
  expect(keyspace.countedChannels).toEqual(['channel:b', 'shard:c', 'channel:dd']);
});

it.each([
  ['info', "'info'"],
  ['pubsub|numsub', "'pubsub', 'numsub'"],
])('checks the permission to call %s', (name, tokens) => {
  const script = `redis.call(${tokens}) return 1`;
  expect(run('bob', script, { ...READER, rights: ['read', `+${name}`] })).toBe(1);
  expect(run('bob', script, { ...READER, rights: ['read', `-${name}`] })).toMatch(/ACL failure/);
});

it('allows no calls until the script has started', () => {
  const invocation = new Invocation(new BufferedTxn(keyspace, 0), findSpec);
  expect(plain(invocation.call(command('', 'get', 'k').args, false))).toMatch(/not allowed/);
});

it.each([-1, -(2 ** 31), 2 ** 24, 2 ** 31 - 1])(
  'discards an interpreter in which a string has the length %d',
  (length) => {
    const script = "redis.call('incr', 'n') return 'a marker'";
    run('carol', script);
    // The length is the last field of the string's header.
    corrupt('a marker\0', (heap, address) => heap.writeInt32LE(length, address - 4));
    expect(run('carol', script)).toMatch(CORRUPT);
    expect(keyspace.run('get', 'n')).toBe('1');
    expect(run('carol', script)).toBe('a marker');
  },
);

it('discards an interpreter in which a value has an unknown type', () => {
  run('dave', 'return 1234.5');
  const { heap } = instance;
  const constant = Buffer.alloc(12);
  constant.writeInt32LE(3, constant.writeDoubleLE(1234.5));
  for (let at = heap.indexOf(constant); at >= 0; at = heap.indexOf(constant)) heap[at + 8] = 77;
  expect(run('dave', 'return 1234.5')).toMatch(CORRUPT);
  expect(run('dave', 'return 1234.5')).toBe(1234);
});

it('bounds the memory of idle interpreters, and replaces evicted ones', () => {
  const grow = "local s = 'x' for i = 1, 23 do s = s .. s end return 1";
  keyspace.budget = longBudget();
  run('first', 'return 1');
  const first = instance;
  run('first', 'return 1');
  expect(instance === first).toBe(true);
  for (let bytes = 0, i = 0; bytes < 320 * 2 ** 20; bytes += instance.heap.length)
    expect(run(`user${i++}`, grow)).toBe(1);
  expect(run('first', 'return 1')).toBe(1);
  expect(instance === first).toBe(false);
});
