/** When a cluster may have users, and what a node serves before it knows of them. */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { PEER_AUTH_CLUSTER_VERSION } from '../../../src/api/cluster-versions.js';
import type { Options } from '../../../src/config/options.js';
import { PeerAuth } from '../../../src/rpc/transport/peer-auth.js';
import type { Caller } from '../../../src/server/auth/caller.js';
import { IMPLICIT_USER } from '../../../src/server/auth/user-service.js';
import { META_GROUP } from '../../../src/shard/ids.js';
import { settle } from '../recovery/harness.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const SECRET = { peerSecretFile: 'secret' };
const apiOf = (s: Scenario, id: number) => s.node(id).running!.grpc!;
const isOpen = (s: Scenario, id: number) => apiOf(s, id).auth.anonymous().isAuthenticated;

async function open(options: Partial<Options>, nodes = 3): Promise<Scenario> {
  const s = await Scenario.open({ nodes, options: { balanceMs: 0, ...options } });
  await s.advance(2_000);
  return s;
}

const inNode = <T>(s: Scenario, id: number, run: () => Promise<T>) =>
  settle(
    s,
    new Promise<T>((resolve) =>
      s.node(id).running!.process.receive('request', () => resolve(run())),
    ),
  );

const addUser = (s: Scenario, name = 'admin') =>
  inNode(s, 1, () => apiOf(s, 1).auth.users.import('test', [{ ...IMPLICIT_USER, name }]));

/** Authenticates an HTTP request that has no credentials. */
const request = (s: Scenario, id: number, route: string) =>
  inNode(
    s,
    id,
    () =>
      new Promise<Caller>((done) =>
        apiOf(s, id).auth.authenticate(
          undefined,
          'client:1',
          { hasLeft: false },
          { login: null },
          done,
          route,
        ),
      ),
  );

async function restart(s: Scenario, id: number, options: Partial<Options> = {}): Promise<void> {
  s.kill(id);
  Object.assign(s.node(id).deps.options, options);
  await s.start(id);
  await s.advance(5_000);
}

describe('the first user', () => {
  it('waits until all nodes share a secret', async () => {
    const s = await open({});
    await expect(addUser(s)).rejects.toThrow(/nodes 1, 2, 3 have neither TLS.*--peer-secret-file/);
    for (const id of [1, 2]) await restart(s, id, SECRET);
    await restart(s, 3, { peerSecretFile: 'another' });
    await expect(addUser(s)).rejects.toThrow('node 3 has neither');
    s.kill(3);
    await s.advance(15_000);
    await expect(addUser(s)).rejects.toThrow('rkv node remove 3');
    expect(isOpen(s, 1)).toBe(true);
    Object.assign(s.node(3).deps.options, { peerSecretFile: 'another,secret' });
    await s.start(3);
    await s.advance(3_000);
    await addUser(s);
    expect(isOpen(s, 1)).toBe(false);
  });

  it('waits for a node that was down while the others got the secret', async () => {
    const s = await open({});
    await restart(s, 3, SECRET);
    s.kill(3);
    for (const id of [1, 2]) await restart(s, id, SECRET);
    await expect(addUser(s)).rejects.toThrow('node 3 has yet to learn that all nodes share');
    await s.start(3);
    await s.advance(3_000);
    expect(s.node(3).dataDir.identity?.sharedPeerCredentials).toHaveLength(1);
    s.kill(3);
    await addUser(s);
  });

  it('is checked before a restore of users changes anything', async () => {
    const s = await open({});
    const backup = { backupId: 'ab', revision: 1, wallOffsetMs: 0, hasUsers: true };
    const start = () => inNode(s, 1, () => apiOf(s, 1).admin.restore.start(backup, 5_000));
    await expect(start()).rejects.toThrow(/the backup has users.*--peer-secret-file/);
    expect(await inNode(s, 1, () => apiOf(s, 1).admin.restore.get(5_000))).toBeFalsy();
    for (const id of [1, 2, 3]) await restart(s, id, SECRET);
    expect(await start()).toMatchObject({ phase: 'loading' });
  });

  it('needs no secret on a single node, which also upgrades without one', async () => {
    const s = await open({ holdClusterVersion: true }, 1);
    await addUser(s);
    await restart(s, 1, { holdClusterVersion: false });
    const { cluster } = await s.administer((admin) => admin.status(5_000), 1);
    expect(cluster.version).toBeGreaterThanOrEqual(PEER_AUTH_CLUSTER_VERSION);
  });
});

describe('a restarted node without users', () => {
  it('serves no data until it has learned of the user that it missed', async () => {
    const s = await open(SECRET);
    await s.makeLeader(1);
    s.kill(3);
    await addUser(s);
    s.isolate(3);
    await s.start(3);
    expect((await request(s, 3, 'GET /v1/kv/:key'))?.check([])?.code).toBe('NOT_READY');
    const inspector = (await request(s, 3, 'GET /v1/status'))!;
    expect(inspector.check([])).toBeNull();
    expect(() => inspector.requireRead({ key: Buffer.from('k') })).toThrow('has restarted');
    s.reconnect(3);
    expect((await request(s, 3, 'GET /v1/kv/:key'))?.check([])?.code).toBe('UNAUTHENTICATED');
    expect(inspector.isAuthenticated).toBe(false);
  });

  it('requires the secret until it has caught up, unless a member has given it up', async () => {
    const s = await open({});
    const { mock, mockRestore } = vi.spyOn(PeerAuth.prototype, 'setRequired');
    onTestFinished(mockRestore);
    const requiresAfterRestart = async (): Promise<boolean> => {
      const earlier = new Set(mock.contexts);
      s.isolate(3);
      await restart(s, 3);
      const { isRequired } = mock.contexts.find((auth) => !earlier.has(auth)) as PeerAuth;
      s.reconnect(3);
      await s.advance(3_000);
      return isRequired;
    };
    for (const id of [3, 1, 2]) await restart(s, id, SECRET);
    expect(await requiresAfterRestart()).toBe(true);
    await restart(s, 1, { peerSecretFile: null });
    expect(await requiresAfterRestart()).toBe(false);
  });

  it('leaves a bystander open, even without a quorum', async () => {
    const s = await open(SECRET);
    s.kill(2);
    s.isolate(3);
    await restart(s, 3);
    expect([isOpen(s, 1), isOpen(s, 3)]).toEqual([true, false]);
  });

  it('makes requests wait if all nodes restart at once', async () => {
    const s = await open(SECRET);
    for (const id of [1, 2, 3]) s.kill(id);
    await s.start(1, 2, 3);
    expect(isOpen(s, 1)).toBe(false);
    for (const id of [1, 2, 3])
      expect((await request(s, id, 'GET /v1/kv/:key'))?.isUnrestricted).toBe(true);
  });

  it('stays open if it has never had a credential, since that rules out users', async () => {
    const s = await open({});
    s.isolate(3);
    await restart(s, 3);
    expect(isOpen(s, 3)).toBe(true);
  });
});

it('a node that is cut off from the metadata leader learns of users from another peer', async () => {
  const s = await open(SECRET);
  await s.makeLeader(1, [META_GROUP]);
  const [leader, cutOff] = [s.node(1).id, s.node(3).id];
  s.cluster.network.cut(leader, cutOff);
  s.cluster.network.cut(cutOff, leader);
  await addUser(s);
  await s.until('node 3 requires a login', () => !isOpen(s, 3));
  await s.until(
    'its peer port requires the secret',
    () => s.node(3).dataDir.identity?.requiresPeerAuth === true,
  );
  await addUser(s, 'second');
  await s.until('node 3 knows the second user', () => apiOf(s, 3).auth.hasUser('second'));
  expect(s.leader(META_GROUP)?.id).toBe(leader);
});
