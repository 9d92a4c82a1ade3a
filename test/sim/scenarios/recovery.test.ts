/** `rkv recover`, and entries that no replica can apply. */

import { describe, expect, it, onTestFinished } from 'vitest';
import type { RestoreState } from '../../../src/api/backup.js';
import { inProtocol, type ProtocolReply } from '../../../src/api/reply.js';
import { warningsReport } from '../../../src/cli/recover.js';
import { describeHealthProblem } from '../../../src/cli/status-view.js';
import { epochMs } from '../../../src/common/time.js';
import { STRING } from '../../../src/kv/handler/txn.js';
import { encodeChunk } from '../../../src/rpc/codec/backup-chunk.js';
import { IMPLICIT_USER } from '../../../src/server/auth/user-service.js';
import { META_GROUP, shardId } from '../../../src/shard/ids.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { createSplitRequest } from '../../../src/shard/split.js';
import { proposeMetaCommand, requestJob, requestMerge } from '../jobs.js';
import { apply, injectBug, openCluster, plan, replicasOf, settle } from '../recovery/harness.js';
import { runRandomRecovery } from '../recovery/random.js';
import { command, replyText } from './client.js';
import { forEachSeed, type Scenario } from './scenario.js';

const KEYS = Array.from({ length: 200 }, (_, i) => `key${i}`);
const ALL = [1, 2, 3];

const fill = (s: Scenario, value: string) =>
  s.execute(command('mset', ...KEYS.flatMap((key) => [key, value])));

async function expectFilled(s: Scenario, value: string): Promise<void> {
  expect(await s.execute(command('mget', ...KEYS))).toBe(KEYS.map(() => value).join());
  await fill(s, 'writable');
}

async function openFilled(options: Parameters<typeof openCluster>[0]): Promise<Scenario> {
  const s = await openCluster(options);
  await fill(s, 'old');
  await s.advance(1_500);
  return s;
}

const requestSplit = (s: Scenario, into = 2) =>
  requestJob(s.cluster, { kind: 'split', args: { shard: 1, at: null, into } });

async function move(s: Scenario, shard: number, from: number, to: number): Promise<void> {
  requestJob(s.cluster, { kind: 'move', args: { shard, from, to } });
  await s.until('the replica has moved', () =>
    replicasOf(s).some(
      ({ group, isLeader, descriptor }) =>
        group === shard && isLeader && descriptor.members.every(({ node }) => node !== from),
    ),
  );
  await s.advance(500);
}

function killAll(s: Scenario): void {
  for (const { id } of s.cluster.nodes) s.kill(id);
}

async function recover(s: Scenario, survivors: readonly number[]) {
  killAll(s);
  const recovery = await plan(s, survivors);
  await apply(s, recovery);
  await s.start(...survivors);
  return recovery;
}

const apiOf = (s: Scenario, node: number) => s.node(node).running!.grpc!;

/** Calls a node's API, and runs the simulation until the call ends. */
const call = (
  s: Scenario,
  node: number,
  run: (api: ReturnType<typeof apiOf>) => Promise<unknown>,
) =>
  settle(
    s,
    new Promise((resolve) =>
      s.node(node).running!.process.receive('request', () => resolve(run(apiOf(s, node)))),
    ),
  );

/** Returns a key of the first or second of two shards. */
const keyIn = (shard: number, suffix: string): string =>
  KEYS.map((key) => key + suffix).find((key) => keyBucket(Buffer.from(key)) >> 7 === shard - 1)!;

it('three of seven nodes that have every quorum wait for more clocks, until they are recovered', async () => {
  const s = await openFilled({ nodes: 7 });
  killAll(s);
  for (const id of ALL) s.node(id).start();
  await s.advance(5_000);
  await expect(s.awaitReply(s.send(command('get', 'key0'), s.node(1)))).rejects.toThrow(
    'start at least half of the voting nodes',
  );
  const status = await s.administer((admin) => admin.status(5_000));
  expect(status.cluster.health).toBe('unavailable');
  expect(status.findings).toContainEqual(
    expect.objectContaining({ kind: 'time-unknown', nodes: ALL }),
  );
  const { shards } = await recover(s, ALL);
  expect(shards.map(({ fate }) => fate)).toEqual(['whole']);
  await expectFilled(s, 'old');
});

describe('with a search index', () => {
  const DOCUMENTS = KEYS.slice(0, 20);
  const create = (s: Scenario) => s.execute(command('ft.create', 'docs', 'SCHEMA', 'state', 'TAG'));

  async function count(s: Scenario, state: string): Promise<string | null> {
    const query = command('ft.search', 'docs', `@state:{${state}}`, 'LIMIT', '0', '0');
    // The first call retries until the index is ready.
    await s.execute(query);
    const attempt = s.send(query);
    await s.awaitReply(attempt);
    return replyText(inProtocol(attempt.reply as ProtocolReply, 2));
  }

  async function setStates(s: Scenario, state: string, keys = DOCUMENTS): Promise<void> {
    for (const key of keys) await s.execute(command('hset', key, 'state', state));
  }

  async function openIndexed(nodes: number): Promise<Scenario> {
    const s = await openCluster({ nodes });
    await create(s);
    await setStates(s, 'old');
    requestSplit(s);
    await s.advance(3_000);
    expect(await count(s, 'old')).toBe('20');
    return s;
  }

  it('indexes the writes that only the logs had, and undoes a drop that the survivor missed', async () => {
    const s = await openIndexed(3);
    await setStates(s, 'new', DOCUMENTS.slice(0, 5));
    await s.advance(20);
    s.kill(1);
    await s.advance(3_000);
    expect(await s.execute(command('ft.dropindex', 'docs'))).toBe('OK');
    expect(warningsReport(await recover(s, [1]))).toContain('FT.DROPINDEX commands may be undone');
    expect([await count(s, 'old'), await count(s, 'new')]).toEqual(['15', '5']);
  });

  it('says that the definitions are lost with slot 0, and can index the remaining keys again', async () => {
    const s = await openIndexed(5);
    await move(s, 1, 1, 4);
    await s.advance(5_000);
    const recovery = await recover(s, [1]);
    expect(recovery.shards).toMatchObject([{ fate: 'gone' }, { fate: 'kept' }]);
    expect(warningsReport(recovery)).toContain('all search indexes, if there were any, are lost');
    expect(await create(s)).toBe('OK');
    expect(await count(s, 'old')).toBe(`${recovery.shards[1]!.keys}`);
  });
});

describe('after a loss of quorum', () => {
  it('keeps the cluster settings', async () => {
    const s = await openFilled({});
    await call(s, 1, ({ admin }) =>
      admin.settings.change('ann', { values: { splitLoad: 7 } }, 5000),
    );
    await recover(s, [1]);
    expect(apiOf(s, 1).admin.options().splitLoad).toBe(7);
  });

  async function openWithoutNode1(options = {}): Promise<Scenario> {
    const s = await openFilled({ nodes: 5, options });
    await s.makeLeader(3);
    s.kill(1);
    await s.advance(3_000);
    return s;
  }

  it('takes a lost split child from a copy of its parent', async () => {
    const s = await openWithoutNode1();
    requestSplit(s);
    await s.advance(2_000);
    await move(s, 2, 1, 4);
    await move(s, 2, 2, 5);
    expect((await recover(s, [1, 2])).shards).toMatchObject([
      { fate: 'whole', nodes: [1, 2] },
      { fate: 'kept', nodes: [1] },
    ]);
    await expectFilled(s, 'old');
  });

  it('reports loss if the shard has moved away from the survivors', async () => {
    const s = await openWithoutNode1();
    await move(s, 1, 1, 4);
    await move(s, 1, 2, 5);
    await fill(s, 'new');
    expect((await recover(s, [1, 2])).shards).toMatchObject([{ fate: 'kept', keys: 200 }]);
    await expectFilled(s, 'old');
  });

  it('cuts stale copies to fit, and renames one whose ID has moved to other slots', async () => {
    const s = await openFilled({ nodes: 5 });
    requestSplit(s);
    await s.advance(2_000);
    s.kill(1);
    await s.advance(4_000);
    for (const shard of [1, 2]) await move(s, shard, 1, 4);
    requestMerge(s.cluster, 2, 1);
    await s.advance(3_000);
    for (const at of [96, 64, 32]) {
      requestJob(s.cluster, { kind: 'split', args: { shard: 2, at, into: 2 } });
      await s.advance(1_000);
    }
    for (const shard of [2, 4]) await move(s, shard, 2, 5);
    const { shards } = await recover(s, [1, 5]);
    expect(shards.map(({ source, nodes }) => `${source?.shard} on ${nodes}`)).toEqual([
      '2 on 5',
      '1 on 1',
      '4 on 5',
      '1 on 1',
      '2 on 1',
    ]);
    await expectFilled(s, 'old');
  });

  it('prefers a split child to one from a split that was overwritten', async () => {
    const s = await openFilled({ nodes: 5 });
    await s.makeLeader(1);
    s.isolate(1);
    const deposed = replicasOf(s).find(({ group }) => group === 1)!;
    const request = createSplitRequest(deposed.descriptor, 128, shardId(2))!;
    deposed.proposeInternal({ kind: 'split', timestamp: deposed.descriptor.clusterTime, request });
    await s.advance(100);
    s.kill(1);
    await s.advance(4_000);
    await fill(s, 'new');
    s.reconnect(1);
    requestSplit(s);
    await s.advance(2_000);
    await s.execute(command('set', keyIn(2, 'later'), 'x'));
    await move(s, 1, 1, 4);
    await move(s, 1, 2, 5);
    expect(await recover(s, [1, 2])).toMatchObject({
      shards: [
        { fate: 'kept', nodes: [1] },
        { fate: 'whole', nodes: [2] },
      ],
      failures: [],
    });
    expect([await s.get(keyIn(1, '')), await s.get(keyIn(2, ''))]).toEqual(['old', 'new']);
  });

  it('continues from one node that died during writes and splits', () =>
    forEachSeed(3, async (seed) => {
      const s = await openFilled({ seed });
      requestSplit(s, 8);
      for (let i = 0; replicasOf(s).length < 3 * (1 + seed) + 1; i++) {
        s.send(command('set', `extra${i}`, 'x'));
        await s.advance(10);
      }
      await recover(s, [1 + (seed % 3)]);
      await expectFilled(s, 'old');
    }));

  it('reports loss in an intact shard that must abort an acknowledged transaction', async () => {
    const s = await openCluster({ replicas: 1, options: { shards: 2 } });
    await s.execute(command('mset', keyIn(1, ''), 'x', keyIn(2, ''), 'x'), s.node(3));
    expect(await recover(s, [1, 3])).toMatchObject({
      shards: [{ fate: 'kept' }, { fate: 'gone' }],
      inDoubt: [{ outcome: 'abort' }],
    });
    expect(await s.get(keyIn(1, ''))).toBeNull();
  });

  it('removes the watch registrations of a shard that may have lost writes', async () => {
    const s = await openFilled({});
    const watches = () =>
      replicasOf(s).flatMap(({ group, stateMachine }) =>
        group === 1 ? stateMachine!.watches : [],
      );
    const { clusterTime, revision } = replicasOf(s).find(({ group }) => group === 1)!.descriptor;
    for (const history of watches())
      history.register({ selectors: ['\0pk'], expiresAt: epochMs(clusterTime + 60_000) }, revision);
    await s.advance(1_500);
    expect(watches()[0]?.selectorCount).toBe(1);
    await recover(s, [1]);
    expect(watches()[0]?.selectorCount).toBe(0);
  });

  /** Leaves node 1's stale metadata as the only usable copy, with no log that continues it. */
  async function loseMetadataOfNode2(s: Scenario): Promise<void> {
    await s.advance(1_500);
    const { lifecycle, replicas } = s.node(2).running!.raftStore!;
    s.isolate(2);
    lifecycle.remove(META_GROUP, replicas.get(META_GROUP)!.self, 'test');
    await s.advance(500);
    killAll(s);
    s.reconnect(2);
  }

  it('keeps access control on if the users are lost, even on a node that never saw one', async () => {
    const s = await openWithoutNode1({ peerSecretFile: 'secret' });
    const addAdmin = () =>
      call(s, 2, ({ auth }) => auth.users.import('test', [{ ...IMPLICIT_USER, name: 'admin' }]));
    await addAdmin();
    await loseMetadataOfNode2(s);
    const recovery = await recover(s, [1, 2]);
    for (const node of [1, 2]) expect(apiOf(s, node).auth.anonymous().isAuthenticated).toBe(false);
    expect(warningsReport(recovery)).toMatch(/All users are lost.*--admin-password-file/);
    await s.advance(3_000);
    await addAdmin();
    await s.until('node 1 accepts logins', () => apiOf(s, 1).auth.isReady);
  });

  it('warns that access control is off if no survivor knows of a user', async () => {
    expect(warningsReport(await recover(await openCluster({}), [1]))).toContain(
      'access control is off',
    );
  });

  it.each(['finished', 'aborted', 'unknown'] as const)(
    'serves from a copy in the middle of a restore that is %s in the metadata',
    async (phase) => {
      const s = await openCluster({ nodes: 5 });
      await s.makeLeader(3);
      if (phase === 'unknown') s.kill(1);
      await call(s, 3, ({ admin }) =>
        admin.restore.start({ backupId: 'ab', revision: 1, wallOffsetMs: 0 }, 5_000),
      );
      await s.advance(500);
      s.kill(1);
      if (phase === 'unknown') await loseMetadataOfNode2(s);
      else
        await call(s, 4, ({ admin: { restore } }) =>
          phase === 'aborted'
            ? restore.abort(5_000)
            : restore.finish(1, async () => undefined, 5_000),
        );
      await s.advance(500);
      const recovery = await recover(s, [1, phase === 'unknown' ? 2 : 4]);
      if (phase !== 'finished') await call(s, 1, ({ admin }) => admin.restore.abort(10_000));
      await fill(s, 'writable');
      expect(warningsReport(recovery)).toContain(
        phase === 'finished' ? 'incomplete' : 'abort-restore',
      );
    },
  );

  const streamRequest = { backupId: 'ab', streamId: 'first', revision: 1, wallOffsetMs: 0 };

  /** Stops node 1 after restore 1 has loaded the key `a`. Node 4 has only the metadata. */
  async function openMidRestore(): Promise<Scenario> {
    const s = await openCluster({ nodes: 5 });
    await s.makeLeader(3);
    const key = {
      database: 0,
      key: 'a',
      type: STRING,
      value: Buffer.from('loaded'),
      expiresAt: null,
      nextElementExpiry: null,
      stringLength: null,
      isContinuation: false,
      elements: [],
    };
    const chunk = encodeChunk({ bucket: keyBucket(Buffer.from('a')), sequence: 0, keys: [key] });
    await call(s, 3, ({ admin }) => admin.restore.start(streamRequest, 5_000));
    await call(s, 3, ({ admin }) => admin.restore.load(1, chunk, 5_000));
    await s.advance(500);
    s.kill(1);
    return s;
  }

  const finishRestore = (s: Scenario, id: number) =>
    call(s, 4, ({ admin }) => admin.restore.finish(id, async () => undefined, 10_000));

  it.each(['finishing', 'finished'])(
    'discards the keys of a replaced restore if its successor is %s',
    async (phase) => {
      const s = await openMidRestore();
      const rerun = { ...streamRequest, streamId: 'second' };
      await call(s, 4, ({ admin }) => admin.restore.start(rerun, 10_000));
      if (phase === 'finishing') {
        s.kill(2);
        await s.advance(5_000);
        await expect(finishRestore(s, 2)).rejects.toThrow();
      } else await finishRestore(s, 2);
      await s.advance(500);
      const recovery = await recover(s, [1, 4]);
      await finishRestore(s, 2);
      expect(await s.execute(command('exists', 'a'))).toBe('0');
      expect(warningsReport(recovery)).toContain('incomplete');
      await s.set('a', 'written');
      expect(await s.get('a')).toBe('written');
    },
  );

  it('does not let a later restore delete writes to slots that the recovery opened', async () => {
    const s = await openMidRestore();
    await finishRestore(s, 1);
    await s.advance(500);
    await recover(s, [1, 4]);
    expect(await s.get('a')).toBe('loaded');
    await s.set('a', 'written');
    // As if restore 2 had found the cluster empty just before that write.
    const from = (await call(s, 1, ({ admin }) => admin.restore.get(10_000))) as RestoreState;
    const to = { ...from, id: 2, phase: 'loading' } as const;
    proposeMetaCommand(s.cluster, { op: 'set-restore', from, to });
    await s.advance(500);
    const start = call(s, 1, ({ admin }) => admin.restore.start(streamRequest, 10_000));
    await expect(start).rejects.toThrow('a client has just written');
    expect(await s.get('a')).toBe('written');
  });

  it('makes an unfinished import copy again, since its checkpoint may be ahead of its keys', async () => {
    const s = await openCluster({ nodes: 3 });
    const request = { backupId: 'import', revision: 0, wallOffsetMs: 0 };
    const start = () => call(s, 1, ({ admin }) => admin.restore.start(request, 10_000));
    await start();
    await s.advance(500);
    expect(warningsReport(await recover(s, [1]))).toContain('rkv migrate follow --from URL');
    expect(await start()).toMatchObject({ id: 2, phase: 'loading' });
  });

  it('survives a power cut at every step, and keeps a half-recovered node from starting', async () => {
    let refusals = 0;
    for (let effects = 1, isDone = false; !isDone; effects++) {
      const s = await openCluster({ nodes: 4, replicas: 1 });
      await s.set('key', 'value');
      await s.advance(100);
      killAll(s);
      const recovery = await plan(s, [1, 2]);
      isDone = await apply(s, recovery, { node: 2, from: 'change', effects, isPowerCut: true });
      const { dataDir } = await s.node(2).lockOffline();
      await dataDir.release();
      if (dataDir.identity.recoveryPlan !== undefined) {
        s.node(2).expectedFatalErrors.add('CONFLICT');
        s.node(2).start();
        await s.until('the node refuses to start', () => !s.node(2).up);
        refusals++;
        // The operator has lost the plan file.
        expect((await plan(s, [1, 2])).shards).toEqual(recovery.shards);
      } else isDone ||= refusals > 0;
      await apply(s, recovery);
      await s.start(1, 2);
      expect(await s.get('key')).toBe('value');
    }
    expect(refusals).toBeGreaterThan(2);
  });
});

describe('an entry that fails halfway on every replica', () => {
  const [poison, healthy] = [keyIn(1, 'poison'), keyIn(2, 'healthy')];
  const CASES = [
    {
      name: 'a write',
      bug: 'write',
      shard: 1,
      trigger: (s: Scenario) => s.send(command('set', poison, 'x')),
    },
    {
      name: 'a commit',
      bug: 'write',
      shard: 1,
      trigger: (s: Scenario) => s.send(command('mset', poison, 'x', healthy, 'x')),
    },
    { name: 'a split', bug: 'split', shard: 1, trigger: requestSplit },
    {
      name: 'a merge',
      bug: 'merge',
      shard: 1,
      trigger: (s: Scenario) => requestMerge(s.cluster, 1, 2),
    },
    {
      name: 'a metadata command',
      bug: 'metadata',
      shard: 0,
      trigger: (s: Scenario) =>
        proposeMetaCommand(s.cluster, {
          op: 'change-settings',
          ifVersion: 0,
          values: [['logLevel', 'info']],
        }),
    },
  ] as const;

  async function halt({ bug, shard, trigger }: (typeof CASES)[number]) {
    const s = await openFilled({ options: { shards: 2 } });
    const fix = injectBug(s, bug);
    onTestFinished(fix);
    await fill(s, 'unflushed');
    await s.advance(100);
    trigger(s);
    const halted = () =>
      replicasOf(s).filter(({ group, applyFailure }) => group === shard && applyFailure);
    await s.until('all replicas halt', () => halted().length === 3);
    if (bug !== 'merge') await s.execute(command('set', keyIn(2, 'other'), 'x'));
    await s.advance(3_000);
    const { index } = halted()[0]!.applyFailure!;
    const status = await settle(s, s.node(1).running!.grpc!.admin.status(1_000));
    expect(describeHealthProblem(status!)).toMatch(
      new RegExp(
        `${shard === 0 ? 'metadata group' : 'shard 1'} cannot apply log entry ${index} .*rkv recover`,
      ),
    );
    killAll(s);
    await s.start(...ALL);
    await s.until('they halt again', () => halted().length === 3);
    await s.advance(1_500);
    killAll(s);
    return { s, fix, index };
  }

  it.each(CASES)('is applied by a fixed build: $name', async (entry) => {
    const { s, fix } = await halt(entry);
    fix();
    await s.start(...ALL);
    await expectFilled(s, 'unflushed');
    if (entry.bug === 'write') expect(await s.get(poison)).toBe('x');
    await s.converge();
  });

  it.each(CASES)('is given up by recovery: $name', async (entry) => {
    const { s, index } = await halt(entry);
    const { meta, shards, failures } = await recover(s, ALL);
    expect(failures).toMatchObject(ALL.map((node) => ({ node, shard: entry.shard, index })));
    expect([meta, ...shards][entry.shard]).toMatchObject({
      fate: 'kept',
      index: index - 1,
      nodes: ALL,
    });
    await expectFilled(s, 'unflushed');
    expect(await s.get(poison)).toBeNull();
    await s.converge();
  });

  it.each(['first', 'later'])(
    'is not logged again if it is a %s chunk of a long command',
    async (chunk) => {
      const s = await openFilled({
        options: { shards: 2, shortCommandSteps: 3000, pageBytes: 64, chunkEdits: 16 },
      });
      await s.execute(command('zadd', poison, '0', 'old'));
      await s.advance(1_500);
      onTestFinished(injectBug(s, 'write', chunk === 'first' ? 0 : 1_000));
      s.send(command('zadd', poison, ...KEYS.flatMap((key) => ['1', key])));
      await s.until(
        'all replicas halt',
        () => replicasOf(s).filter(({ applyFailure }) => applyFailure).length === 3,
      );
      const recovery = await recover(s, ALL);
      await s.advance(15_000);
      expect(replicasOf(s).some(({ applyFailure }) => applyFailure)).toBe(false);
      expect(await s.execute(command('zrange', poison, '0', '-1'))).toBe(
        chunk === 'first' ? 'old' : '',
      );
      expect(recovery.droppedWrites).toEqual([
        { database: 0, key: poison, isDeleted: chunk === 'later' },
      ]);
      expect(warningsReport(recovery).includes(`deleted: "${poison}"`)).toBe(chunk === 'later');
      await expectFilled(s, 'old');
      await s.converge();
    },
  );

  it.each([1, 2])('loses nothing if it hits side %i of an unflushed split', async (shard) => {
    const s = await openFilled({ options: { flushAgeMs: 1_000 } });
    const fix = injectBug(s, 'write');
    onTestFinished(fix);
    requestSplit(s);
    await s.until('the child has a leader', () => s.leader(2) !== null);
    await fill(s, 'unflushed');
    s.send(command('set', keyIn(shard, 'poison'), 'x'));
    await s.advance(5_000);
    expect(replicasOf(s).some(({ group, applyFailure }) => group !== shard && applyFailure)).toBe(
      true,
    );
    killAll(s);
    fix();
    await s.start(...ALL);
    await expectFilled(s, 'unflushed');
  });
});

describe('random histories', () => {
  const [first = 1, last = first] = (process.env.RECOVERY_SEEDS ?? '1-36').split('-').map(Number);
  it.each(Array.from({ length: last - first + 1 }, (_, i) => first + i))(
    'seed %i',
    async (seed) => {
      await runRandomRecovery(
        seed,
        first === last ? (line) => process.stdout.write(`${line}\n`) : null,
      );
    },
  );
});
