import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { ALL_GRANTS, type UserChange, type UserRecord } from '../../../src/api/users.js';
import {
  type AccessControl,
  FAILED_LOGIN_DELAY_MS,
  type LoginCache,
} from '../../../src/server/auth/access-control.js';
import { LOGIN_LIMITS } from '../../../src/server/auth/login-queue.js';
import { PasswordHasher, tooManyLogins } from '../../../src/server/auth/passwords.js';
import { manualClock } from '../../support/manual-clock.js';
import { memoryAccessControl } from './support.js';

const realScrypt = crypto.scrypt;
/** The lowest cost, so that a test can afford many hashes. */
const scrypt = vi.fn(
  (password: Buffer, salt: Buffer, bytes: number, _: unknown, done: () => void) =>
    realScrypt(password, salt, bytes, { N: 2 }, done),
);

/** `vi.mock` would miss the modules that an earlier test file has loaded into this worker. */
function useScrypt(implementation: unknown): void {
  Object.assign(crypto, { scrypt: implementation });
  syncBuiltinESMExports();
}
beforeAll(() => useScrypt(scrypt));
afterAll(() => useScrypt(realScrypt));

let records: readonly UserRecord[];
beforeAll(async () => {
  const { users } = memoryAccessControl().auth;
  await users.bootstrapAdmin('s3cret', false);
  await users.add('admin', 'app', { password: 's3cret', rights: ['read'] });
  records = await users.records();
});
afterEach(() => void vi.restoreAllMocks());

async function withUsers(options?: Parameters<typeof memoryAccessControl>[0]) {
  const node = memoryAccessControl(options);
  await node.auth.users.import('admin', records);
  return node;
}

const login = async (auth: AccessControl, user: string, password = 's3cret', from = 'a:1') =>
  (await auth.login({ user, password: Buffer.from(password) }, from)).check([])?.code ?? 'OK';

describe('login', () => {
  it('stores salted hashes, and logs neither them nor passwords', async () => {
    const { auth, log, store } = await withUsers();
    expect(await login(auth, 's3cret', 's3cret')).toBe('UNAUTHENTICATED');
    expect(records[0]?.passwordHashes).not.toEqual(records[1]?.passwordHashes);
    expect(JSON.stringify(store)).not.toContain('s3cret');
    expect(log).toMatchObject([
      { message: 'changed users' },
      { message: 'login failed', client: 'a:1' },
    ]);
    expect(JSON.stringify(log)).not.toMatch(/s3cret|scrypt/);
    await auth.close();
  });

  it('marks the count of repeated failures as an audit entry', async () => {
    const { auth, log } = await withUsers();
    await Promise.all([login(auth, 'app', 'guess1'), login(auth, 'app', 'guess2')]);
    await auth.close();
    expect(log.at(-1)).toMatchObject({ message: 'login failed', more: 1, audit: true });
  });

  it('hashes a correct password once', async () => {
    const { auth } = await withUsers();
    const findMatch = vi.spyOn(PasswordHasher.prototype, 'findMatch');
    const results = await Promise.all(
      Array.from({ length: 100 }, (_, i) => login(auth, 'app', 's3cret', `host${i % 3}:1`)),
    );
    expect(new Set([...results, await login(auth, 'app', 's3cret', 'b:1')])).toEqual(
      new Set(['OK']),
    );
    expect(findMatch).toHaveBeenCalledTimes(1);
  });

  it.each([1, 100])('accepts 300 users at once from %i hosts', async (hosts) => {
    const { auth } = await withUsers();
    const users = Array.from({ length: 300 }, (_, i) => ({ ...records[1]!, name: `user${i}` }));
    await auth.users.import('admin', users);
    const logins = users.map(({ name }, i) => login(auth, name, 's3cret', `host${i % hosts}:1`));
    expect(new Set(await Promise.all(logins))).toEqual(new Set(['OK']));
  });

  it.each([
    { guesser: 'waits', hasLeft: false, rounds: 3 },
    { guesser: 'disconnects', hasLeft: true, rounds: 1 },
  ])('throttles a guesser that $guesser, and only delays its host', async ({ hasLeft, rounds }) => {
    const clock = manualClock();
    const { auth } = await withUsers({ clock });
    await login(auth, 'app');
    const findMatch = vi.spyOn(PasswordHasher.prototype, 'findMatch').mockResolvedValue(null);
    const [failed, succeeded] = [vi.fn(), vi.fn()];
    const { slotsPerHost } = LOGIN_LIMITS;
    for (let i = 0; i < 3 * slotsPerHost; i++)
      void auth.login({ user: 'app', password: Buffer.of(i) }, 'a:1', { hasLeft }).then(failed);
    void login(auth, 'app').then(succeeded);
    for (let round = 0; round < rounds; round++) {
      await new Promise(setImmediate);
      expect(findMatch).toHaveBeenCalledTimes((round + 1) * slotsPerHost);
      expect(failed).toHaveBeenCalledTimes(round * slotsPerHost);
      // An early answer from the cache would confirm a guess.
      expect(succeeded).not.toHaveBeenCalled();
      expect(await login(auth, 'app', 's3cret', 'b:1')).toBe('OK');
      clock.advance(FAILED_LOGIN_DELAY_MS);
    }
    await expect.poll(() => succeeded).toHaveBeenCalledWith('OK');
  });

  it("reuses a connection's login until the header or the user changes", async () => {
    const { auth } = await withUsers();
    const logins = vi.spyOn(auth, 'login');
    const cache: LoginCache = { login: null };
    const request = (password: string) =>
      new Promise((resolve) =>
        auth.authenticate(
          `Basic ${btoa(`app:${password}`)}`,
          'a:1',
          { hasLeft: false },
          cache,
          (caller) => resolve(caller.isAuthenticated),
        ),
      );
    expect([await request('s3cret'), await request('s3cret')]).toEqual([true, true]);
    expect(logins).toHaveBeenCalledTimes(1);
    expect(await Promise.all([request('guess'), request('s3cret')])).toEqual([false, true]);
    expect(logins).toHaveBeenCalledTimes(3);
    await auth.users.update('admin', 'app', { enabled: false });
    expect(await request('s3cret')).toBe(false);
    await auth.close();
  });

  it('checks the password of one host ahead of the guesses of many others', async () => {
    const { auth } = await withUsers();
    const guesses = Array.from({ length: 5 * LOGIN_LIMITS.slotsPerHost }, (_, i) =>
      login(auth, 'app', `guess${i}`, `host${i % 5}:1`),
    );
    scrypt.mockClear();
    expect(await login(auth, 'app')).toBe('OK');
    expect(scrypt).toHaveBeenCalled();
    expect(scrypt.mock.calls.length).toBeLessThan(10);
    // Closing does not wait for the remaining hashes.
    await auth.close();
    expect(new Set(await Promise.all(guesses))).toEqual(new Set(['OVERLOADED', 'UNAUTHENTICATED']));
  });

  it.each<UserChange>([{ password: 'new' }, { enabled: false }])(
    'rejects a cached password after %o',
    async (change) => {
      const { auth } = await withUsers();
      expect(await login(auth, 'app')).toBe('OK');
      await auth.users.update('admin', 'app', change);
      expect(await login(auth, 'app')).toBe('UNAUTHENTICATED');
      await auth.close();
    },
  );

  it('fails closed after a restart until a quorum confirms the users', async () => {
    const { store } = await withUsers();
    const table = await store.read();
    store.hasQuorum = false;
    const { auth, log } = memoryAccessControl({ store, expectsUsers: true });
    expect(auth.anonymous().isAuthenticated).toBe(false);
    expect(await login(auth, 'admin')).toBe('NOT_READY');
    expect(log).toMatchObject([{ message: 'login refused: the node is not ready' }]);
    auth.load(table);
    expect([await login(auth, 'app'), await login(auth, 'admin'), auth.isReady]).toEqual([
      'NOT_READY',
      'OK',
      false,
    ]);
    store.hasQuorum = true;
    await auth.users.records();
    expect([await login(auth, 'app'), auth.isReady]).toEqual(['OK', true]);
  });
});

describe('a repeated wrong password', () => {
  const settle = () => new Promise<void>((resolve) => setImmediate(resolve));
  const NAMES = [
    'app',
    ...Array.from({ length: 2 * LOGIN_LIMITS.slotsPerHost }, (_, i) => `u${i}`),
  ];

  /** A node that has accepted the administrator, and rejected the password `old` for all `NAMES`. */
  async function afterFailures() {
    const clock = manualClock();
    const node = await withUsers({ clock });
    /** Returns how long a login takes, in simulated milliseconds. */
    const timeFailure = async (name: string, from?: string) => {
      const start = clock.monotonic();
      expect(await login(node.auth, name, 'old', from)).toBe('UNAUTHENTICATED');
      return clock.monotonic() - start;
    };
    const fail = async (names: string[], from?: string) => {
      const times = Promise.all(names.map((name) => timeFailure(name, from)));
      while (!(await Promise.race([times, settle()]))) clock.advance(10);
      return times;
    };
    await login(node.auth, 'admin');
    await fail(NAMES);
    return { ...node, fail, findMatch: vi.spyOn(PasswordHasher.prototype, 'findMatch') };
  }

  it('costs no hash, and does not delay the other logins of its host', async () => {
    const { auth, store, findMatch } = await afterFailures();
    const read = vi.spyOn(store, 'read');
    for (const name of NAMES) void login(auth, name, 'old');
    await settle();
    expect(findMatch).not.toHaveBeenCalled();
    expect(read.mock.calls.length).toBeLessThan(5);
    expect([await login(auth, 'admin'), await login(auth, 'app')]).toEqual(['OK', 'OK']);
  });

  it('is refused on one connection after the other, within a bounded time', async () => {
    const { fail } = await afterFailures();
    const times = await fail(Array(200).fill('app'));
    expect(new Set(times.slice(0, 100)).size).toBe(100);
    expect(Math.max(...times)).toBe(1500);
    expect(await fail(['app'])).toEqual([FAILED_LOGIN_DELAY_MS]);
  });

  it('reveals neither which users exist or have changed, nor what another host has tried', async () => {
    const { auth, fail, findMatch } = await afterFailures();
    expect(await fail(['app'])).toEqual(await fail(['u0']));
    await fail(['app'], 'b:1');
    expect(findMatch).toHaveBeenCalledTimes(1);
    await auth.users.update('admin', 'app', { password: 'new' });
    findMatch.mockClear();
    await fail(['app', 'u0']);
    expect(findMatch).toHaveBeenCalledTimes(2);
  });

  it('waits behind new guesses, so that old passwords cannot be guessed faster', async () => {
    const { auth, fail, findMatch } = await afterFailures();
    findMatch.mockResolvedValue(null);
    for (const name of NAMES) void login(auth, name, 'guess');
    expect(await fail(['app'])).toEqual([3 * FAILED_LOGIN_DELAY_MS]);
  });

  it('is accepted as soon as another node has made it valid', async () => {
    const { auth, store } = await afterFailures();
    await memoryAccessControl({ store }).auth.users.update('admin', 'app', { password: 'old' });
    expect(await login(auth, 'app', 'old')).toBe('OK');
  });

  it('counts as a new guess after another node has changed the users', async () => {
    const { auth, store, findMatch } = await afterFailures();
    await memoryAccessControl({ store }).auth.users.update('admin', 'app', { password: 'new' });
    findMatch.mockClear().mockResolvedValue(null);
    for (const name of NAMES) void login(auth, name, 'old');
    await settle();
    expect(findMatch).toHaveBeenCalledTimes(LOGIN_LIMITS.slotsPerHost);
  });

  it.each(['was overtaken by a change', 'did not run'])(
    'is not remembered if its check %s',
    async (cause) => {
      const { auth } = await withUsers();
      const change = () => auth.users.update('admin', 'app', { password: 'new' });
      if (cause === 'did not run') await change();
      vi.spyOn(PasswordHasher.prototype, 'findMatch').mockImplementationOnce(async () => {
        if (cause === 'did not run') throw tooManyLogins();
        await change();
        return null;
      });
      expect(await login(auth, 'app', 'new')).not.toBe('OK');
      expect(await login(auth, 'app', 'new')).toBe('OK');
    },
  );
});

describe('changes', () => {
  it('ignores a delayed duplicate of an earlier grant', async () => {
    const { auth, store } = await withUsers();
    await auth.users.update('admin', 'app', ALL_GRANTS);
    const grant = store.updates.at(-1)!;
    expect(await store.update(grant)).toEqual({ ok: true, changed: false });
    await auth.users.remove('admin', ['app']);
    await store.update(grant);
    expect(await auth.users.records()).toMatchObject([{ name: 'admin' }]);
  });

  it('keeps both of two concurrent changes', async () => {
    const { users } = (await withUsers()).auth;
    await Promise.all([
      users.update('a', 'app', { channels: ['c'] }),
      users.update('b', 'app', { enabled: false }),
    ]);
    expect((await users.records())[1]).toMatchObject({ channels: ['c'], enabled: false });
  });

  it('does not let a change that was waiting bring back its removed author', async () => {
    const { auth } = await withUsers();
    const { users } = auth;
    await users.update('admin', 'app', ALL_GRANTS);
    const record = (await users.records())[1]!;
    const app = await auth.login({ user: 'app', password: Buffer.from('s3cret') }, 'a:1');
    const change = users.edit(app, 'app', async () => {
      await users.remove('admin', ['app']);
      return record;
    });
    await expect(change).rejects.toMatchObject({ code: 'NOT_READY' });
    expect(auth.hasUser('app')).toBe(false);
  });

  it('never leaves the cluster without an administrator', async () => {
    const conflict = { code: 'CONFLICT' };
    await expect(
      memoryAccessControl().auth.users.import('x', records.slice(1)),
    ).rejects.toMatchObject(conflict);
    const { users } = (await withUsers()).auth;
    await expect(users.remove('x', ['admin', 'app'])).rejects.toMatchObject(conflict);
    for (const rule of ['-@dangerous', '-acl|setuser'])
      await expect(users.update('x', 'admin', { rights: ['+@all', rule] })).rejects.toMatchObject(
        conflict,
      );
    await expect(users.update('x', 'admin', { enabled: false })).rejects.toMatchObject(conflict);
  });

  it.each([
    { rights: ['root'] },
    { rights: ['-flushal'] },
    { rights: ['-DEL'] },
    { rights: ['(+get on)'] },
    { readKeys: '*' },
    { keys: ['*'] },
    { channels: ['a b'] },
    { password: '' },
    { enabled: 'no' },
    { passwordHashes: ['x'] },
  ])('rejects %o', async (change) => {
    const { users } = (await withUsers()).auth;
    await expect(users.update('x', 'app', change as UserChange)).rejects.toMatchObject({
      code: 'USAGE',
    });
    expect(await users.records()).toEqual(records);
  });

  it('overwrites existing users neither at startup nor in an import', async () => {
    const { users } = (await withUsers()).auth;
    await users.bootstrapAdmin('other', false);
    await users.import('x', [{ ...records[1]!, ...ALL_GRANTS }]);
    expect(await users.records()).toEqual(records);
  });
});
