import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { ShardRoute } from '../../src/cluster/router/routing-table.js';
import type { Routed, RoutedResponse, Router } from '../../src/cluster/router/types.js';
import type { Clock } from '../../src/common/clock.js';
import { RkvError } from '../../src/common/errors.js';
import { commandRequest } from '../../src/kv/request.js';
import { MemoryBudget } from '../../src/memory/budget.js';
import { startRespServer } from '../../src/redis/server.js';
import { AdmissionControl, SHED } from '../../src/server/admission.js';
import { WriteFence } from '../../src/server/write-fence.js';
import type { NodeId } from '../../src/shard/ids.js';
import { command } from '../kv/support/memory-keyspace.js';
import { FakeRouter, serverOptions } from '../redis/support/fake-server.js';
import { RespClient } from '../redis/support/resp-client.js';
import { manualClock } from '../support/manual-clock.js';

const INCR = commandRequest(command('incr', 'k'));
const LOCKED = commandRequest(command('incr', '{k}locked'));
const CROSS_SHARD = commandRequest(command('mset', 'k', '1', 'a', '2'));
const TICK_MS = 10;
const CAPACITY = 2000;

/** A shard that serves `CAPACITY` requests a second in order of arrival, in simulated time. */
class Model {
  now = 0;
  leader: NodeId | null = 1 as NodeId;
  response: RoutedResponse = 1;
  /** Added to each request's time in the queue. */
  roundTripMs = 0;
  /** Requests that the shard has received. `LOCKED` ones are never answered. */
  readonly routed: Routed[] = [];
  answeredInTime = 0;
  readonly queue: ((response: RoutedResponse) => void)[] = [];
  readonly metrics = { shedRequests: 0 };
  readonly warn = vi.fn();
  #timers: { at: number; run: () => void }[] = [];
  readonly clock: Clock = {
    ...manualClock(),
    monotonic: () => this.now as never,
    // The manual clock is too slow for thousands of timers.
    after: (ms, run) => this.#timers.push({ at: this.now + ms, run }) as never,
    defer: (run) => void this.#timers.push({ at: this.now, run }),
  };
  capacity = CAPACITY;
  readonly admission = this.addNode();

  /** Returns the admission control of a further node, whose requests go to the same shard. */
  addNode(): AdmissionControl {
    return new AdmissionControl({
      router: {
        execute: (routed, done) => {
          this.routed.push(routed);
          if (routed.work === LOCKED) return;
          if (this.roundTripMs === 0) this.queue.push(done);
          else
            this.#timers.push({ at: this.now + this.roundTripMs, run: () => done(this.response) });
        },
      },
      routing: {
        clock: this.clock,
        route: (bucket) => ({ group: bucket < 128 ? 1 : 2 }) as ShardRoute,
        firstBuckets: () => [0, 128],
        leader: () => this.leader,
      },
      scheduler: { delayMs: 0 },
      logger: { warn: this.warn },
      metrics: this.metrics,
      memory: new MemoryBudget(16 * 1024 ** 2),
      writeCredits: {
        indexes: new Map(),
        trySpend: () => true,
        onAnswered: () => undefined,
        onGrant: null,
      },
    });
  }

  send(patienceMs: number, next?: () => void): void {
    const leavesAt = this.now + patienceMs;
    const hasLeft = () => this.now > leavesAt;
    const requester = {
      get hasLeft() {
        return hasLeft();
      },
    };
    const routed = { work: INCR, requestId: null, requester, deadline: Infinity } as Routed;
    this.admission.execute(routed, (response) => {
      if (!(response instanceof RkvError) && !hasLeft()) this.answeredInTime++;
      next?.();
    });
  }

  startPatientClients(count: number): void {
    const loop = (): void => this.send(Infinity, loop);
    for (let i = 0; i < count; i++) loop();
  }

  /** Offers `rate` requests a second, and returns the rates of the outcomes. */
  run(seconds: number, rate: number, patienceMs = 1000) {
    this.answeredInTime = 0;
    this.metrics.shedRequests = 0;
    for (const end = this.now + 1000 * seconds; this.now < end;) {
      this.now += TICK_MS;
      for (const done of this.queue.splice(0, (this.capacity * TICK_MS) / 1000))
        done(this.response);
      const due = this.#timers.filter(({ at }) => at <= this.now);
      this.#timers = this.#timers.filter(({ at }) => at > this.now);
      for (const { run } of due) run();
      for (let i = 0; i < (rate * TICK_MS) / 1000; i++) this.send(patienceMs);
    }
    return {
      answered: this.answeredInTime / seconds,
      refused: this.metrics.shedRequests / seconds,
    };
  }

  admits(requester: Routed['requester'], work = INCR, requestId: unknown = null): boolean {
    const before = this.routed.length;
    this.admission.execute(
      { work, requestId, requester, deadline: Infinity } as Routed,
      () => undefined,
    );
    return this.routed.length > before;
  }
}

describe('behind the write fence', () => {
  const capacity = 200;

  /** Writes to `keyCount` keys through all nodes in turn, and tells the fence when a client gives up. */
  class FencedModel extends Model {
    readonly #routers: Required<Router>[];
    readonly answeredByNode: number[];
    keyCount = 1;
    #sent = 0;

    constructor(nodeCount = 1) {
      super();
      this.#routers = Array.from({ length: nodeCount }, () =>
        new WriteFence(this.clock).guard(this.addNode()),
      );
      this.answeredByNode = this.#routers.map(() => 0);
    }

    override send(patienceMs: number): void {
      const node = this.#sent % this.#routers.length;
      const key = `{k}${this.#sent++ % this.keyCount}`;
      this.write(commandRequest(command('incr', key)), patienceMs, node);
    }

    write(work: Routed['work'], patienceMs: number, node = 0) {
      const router = this.#routers[node]!;
      const requester = { hasLeft: false, isPatient: true };
      // Distinct authorities prevent groups, which this model would serve at the cost of one write.
      const authority = {} as Routed['authority'];
      const routed = { work, requestId: null, requester, authority, deadline: this.now + 5000 };
      const call: { response?: RoutedResponse } = {};
      router.execute(routed as Routed, (response) => {
        call.response = response;
        if (response instanceof RkvError || requester.hasLeft) return;
        this.answeredInTime++;
        this.answeredByNode[node]!++;
      });
      this.clock.after(patienceMs, () => {
        if (call.response === undefined)
          router.abandon(Object.assign(requester, { hasLeft: true }));
      });
      return call;
    }
  }

  /** Overloads the shard until its node sheds load. */
  function sheddingModel(): FencedModel {
    const model = Object.assign(new FencedModel(), { keyCount: 10_000, capacity });
    expect(model.run(2, 3 * capacity).refused).toBeGreaterThan(0);
    return model;
  }

  it.each([1, 300])(
    'recovers from an outage while overloaded with writes to %i keys',
    (keyCount) => {
      const model = Object.assign(new FencedModel(), { keyCount, capacity: 0 });
      model.leader = null;
      model.run(4, 1.5 * capacity);
      Object.assign(model, { capacity, leader: 1 });
      model.run(4, 1.5 * capacity);
      expect(model.run(5, 1.5 * capacity).answered).toBeGreaterThan(0.7 * capacity);
    },
  );

  it('starts shedding when clients give up at the fence, and the other writes are slow too', () => {
    const model = Object.assign(new FencedModel(), { keyCount: 1000, roundTripMs: 300 });
    model.write(LOCKED, TICK_MS);
    model.run(1, 100);
    for (let i = 0; i < 100; i++) model.write(LOCKED, 500);
    expect(model.run(1, 100).refused).toBe(100);
  });

  it('refuses a waiting write while shedding, and never routes it', () => {
    const model = sheddingModel();
    model.run(0.5, 0);
    model.write(LOCKED, TICK_MS);
    model.run(0.02, 0);
    const work = commandRequest(command('incr', '{k}locked'));
    const call = model.write(work, 1000);
    model.run(6, 0);
    expect(call.response).toBe(SHED);
    expect(model.routed.some((routed) => routed.work === work)).toBe(false);
  });

  it('ends the delay of a refusal when its client leaves, which frees its keys', () => {
    const model = sheddingModel();
    for (let i = 0; i < 2000; i++) model.send(1000);
    const [left, stayed] = [model.write(INCR, TICK_MS), model.write(LOCKED, 1000)];
    model.run(0.05, 0);
    expect([left.response, stayed.response]).toEqual([SHED, undefined]);
  });

  it('does not refuse a bystander because clients give up on one stuck key', () => {
    const model = Object.assign(new FencedModel(), { keyCount: 1000 });
    for (let i = 0; i < 30; i++) {
      for (let j = 0; j < (i === 0 ? 1 : 10); j++) model.write(LOCKED, i === 0 ? TICK_MS : 500);
      expect(model.run(0.1, capacity).refused).toBe(0);
    }
    expect(model.run(1, capacity)).toEqual({ answered: capacity, refused: 0 });
  });

  it.each([3, 13])(
    'keeps the shard busy while all nodes shed at %i times its capacity, and recovers',
    (factor) => {
      const model = Object.assign(new FencedModel(3), { keyCount: 1000, capacity: 300 });
      model.run(3, factor * model.capacity);
      model.answeredByNode.fill(0);
      expect(model.run(2, factor * model.capacity).refused).toBeGreaterThan(0);
      for (const answered of model.answeredByNode)
        expect(answered / 2).toBeGreaterThan((0.8 * model.capacity) / 3);
      expect(model.warn).toHaveBeenCalledTimes(3);
      model.run(3, 100);
      expect(model.run(1, 100)).toEqual({ answered: 100, refused: 0 });
    },
  );
});

describe('the limit on arguments in flight', () => {
  const exists = (keys: number) =>
    commandRequest({ ...command('exists'), args: Array(keys).fill(Buffer.from('k')) });

  it('counts the requests of clients that have left', () => {
    const model = new Model();
    const admits = (keys: number) => model.admits({ hasLeft: true }, exists(keys));
    expect([16_000, 16_000, 1000, 700].map(admits)).toEqual([true, true, true, false]);
    // An ordinary request, and a long command.
    expect([60, 20_000].map(admits)).toEqual([true, true]);
    expect(model.run(1, 0).refused).toBe(0);
    expect(admits(16_000)).toBe(true);
  });

  it('makes patient clients wait for as long as they are connected', () => {
    const model = new Model();
    const clients = Array.from({ length: 10 }, () => ({ hasLeft: false, isPatient: true }));
    for (const client of clients) model.admits(client, exists(16_000));
    expect(model.routed).toHaveLength(3);
    clients[9]!.hasLeft = true;
    expect(model.run(1, 0).refused).toBe(1);
    expect(model.routed.map(({ requester }) => clients.indexOf(requester as never))).toEqual([
      0, 1, 2, 3, 4, 5, 6, 7, 8,
    ]);
  });

  it.each([
    { ahead: 'succeed slowly', roundTripMs: 800, response: 1, refused: 0 },
    { ahead: 'fail', roundTripMs: 800, response: new RkvError('NO_LEADER', ''), refused: 6 },
    { ahead: 'are stuck', roundTripMs: Infinity, response: 1, refused: 9 },
  ])('refuses $refused at their timeout if the requests ahead $ahead', (example) => {
    const model = new Model();
    model.roundTripMs = example.roundTripMs;
    model.response = example.response;
    const requester = { hasLeft: false, isPatient: true };
    const routed = { work: exists(16_000), requestId: null, requester, deadline: 1000 };
    for (let i = 0; i < 12; i++) model.admission.execute({ ...routed } as Routed, () => undefined);
    expect(model.run(0.9, 0).refused).toBe(0);
    expect(model.run(1, 0).refused).toBe(example.refused);
    model.run(2, 0);
    expect(model.routed).toHaveLength(12 - example.refused);
  });
});

describe('AdmissionControl', () => {
  it.each([3000, 5000])('keeps answering at %i requests a second, and recovers', (rate) => {
    const model = new Model();
    model.run(8, rate);
    expect(model.run(30, rate).answered).toBeGreaterThan(0.7 * CAPACITY);
    model.run(2, 300);
    expect(model.run(1, 300)).toEqual({ answered: 300, refused: 0 });
    expect(model.warn).toHaveBeenCalledOnce();
  });

  it.each([5000, 20_000])('loses less than a second when %i requests a second begin', (rate) => {
    const model = new Model();
    model.run(2, 300);
    const seconds = Array.from({ length: 5 }, () => model.run(1, rate).answered);
    expect(Math.min(...seconds)).toBeGreaterThan(0.7 * CAPACITY);
  });

  it('does not route the waiting requests of clients that have left a storm', () => {
    const model = new Model();
    model.run(3, 20_000);
    expect(model.routed.length).toBeLessThan(1.2 * 3 * CAPACITY);
  });

  it('runs the waiting request of a client that has left, unless it is shedding', () => {
    const model = new Model();
    model.startPatientClients(1000);
    const work = commandRequest(command('incr', '{k}fire-and-forget'));
    expect(model.admits({ hasLeft: true }, work)).toBe(false);
    model.run(1, 0);
    expect(model.routed.some((routed) => routed.work === work)).toBe(true);
  });

  it.each([0, 3])('lets a request pass thousands that have been stuck for %i s', (seconds) => {
    const model = new Model();
    for (let i = 0; i < 2000; i++) model.admits({ hasLeft: false }, LOCKED);
    model.run(seconds, 0);
    model.send(200);
    expect(model.run(1, 0)).toEqual({ answered: 1, refused: 0 });
    model.run(0.2, 300);
    expect(model.run(1, 300, 50)).toEqual({ answered: 300, refused: 0 });
  });

  it('does not make transactions in one shard wait behind those that span shards', () => {
    const model = new Model();
    const mset = (other: string) => commandRequest(command('mset', 'k', '1', other, '2'));
    const admitted = Array.from({ length: 200 }, () => model.admits({ hasLeft: false }, mset('a')));
    expect(admitted.at(-1)).toBe(false);
    expect(model.admits({ hasLeft: false }, mset('{k}a'))).toBe(true);
  });

  it("never delays a session's writes, which would reorder them", () => {
    const model = new Model();
    for (let sequence = 1; sequence <= 1000; sequence++)
      expect(model.admits({ hasLeft: false }, INCR, { session: 's', sequence })).toBe(true);
    expect(model.admits({ hasLeft: false })).toBe(true);
  });

  it('does not make small writes wait behind large ones', () => {
    const model = new Model();
    const large = commandRequest(command('set', 'k', 'v'.repeat(100_000)));
    for (let i = 0; i < 1000; i++) model.admits({ hasLeft: false }, large);
    expect(model.admits({ hasLeft: false })).toBe(true);
  });

  it('does not limit the throughput of distant replicas for long', () => {
    const model = new Model();
    model.roundTripMs = 300;
    model.startPatientClients(3000);
    model.run(13, 0);
    expect(model.run(3, 0)).toEqual({ answered: 10_000, refused: 0 });
  });

  it("ends a wait at the client's deadline, but does not count it against the node's own", () => {
    const model = new Model();
    model.startPatientClients(2000);
    const responses: RoutedResponse[] = [];
    for (const isPatient of [false, true]) {
      const requester = { hasLeft: false, isPatient };
      const routed = { work: INCR, requestId: null, requester, deadline: 250 };
      model.admission.execute(routed as Routed, (response) => responses.push(response));
    }
    model.run(2, 0);
    expect(responses).toMatchObject([{ code: 'TIMEOUT' }, 1]);
    const [patient, ...others] = model.routed.filter(({ deadline }) => deadline < Infinity);
    expect(others).toEqual([]);
    expect(patient!.deadline).toBe(520);
  });

  it('lets patient clients wait, even if a few others leave', () => {
    const model = new Model();
    model.startPatientClients(6000);
    for (let i = 0; i < 20; i++) model.send(100);
    expect(model.run(10, 0).refused).toBe(0);
  });

  it('stops refusing patient clients after a storm', () => {
    const model = new Model();
    model.startPatientClients(3000);
    expect(model.run(5, 1000).refused).toBeGreaterThan(0);
    model.run(15, 0);
    expect(model.run(5, 0)).toEqual({ answered: CAPACITY, refused: 0 });
  });

  it('refuses nothing after a stall that made clients leave', () => {
    const model = new Model();
    for (let i = 0; i < 300; i++) model.send(1000);
    model.now += 3000;
    model.run(0.2, 0);
    model.startPatientClients(3000);
    expect(model.run(3, 0).refused).toBe(0);
  });

  it('starts shedding early if the shard answers only now and then', () => {
    const model = new Model();
    model.roundTripMs = 700;
    expect(model.run(1.5, 2000).refused).toBeGreaterThan(0);
  });

  it('counts timeouts like clients that leave', () => {
    const model = new Model();
    model.response = new RkvError('TIMEOUT', 'late');
    expect(model.run(2, 5000, Infinity).refused).toBeGreaterThan(0);
  });

  it('refuses only new work of the overloaded class, and work of closed connections', () => {
    const model = new Model();
    const [waiting, closed] = [{ hasLeft: false }, { hasLeft: true, isMidPipeline: true }];
    expect(model.admits(closed)).toBe(true);
    model.run(3, 5000);
    expect(model.admits(closed)).toBe(false);
    expect(model.admits(waiting)).toBe(false);
    expect(model.admits({ hasLeft: false, isMidPipeline: true })).toBe(true);
    expect(model.admits(undefined)).toBe(true);
    expect(model.admits(waiting, commandRequest(command('get', 'k')))).toBe(true);
    expect(model.admits(waiting, commandRequest(command('flushall')))).toBe(true);
    model.leader = null;
    expect(model.admits(waiting)).toBe(true);
  });
});

describe('the limit on transactions', () => {
  const offer = (model: Model, count: number) =>
    Array.from({ length: count }, () => model.admits({ hasLeft: false }, CROSS_SHARD)).filter(
      Boolean,
    ).length;
  const answerAfter = (model: Model, ms: number, responses: Model['queue']) => {
    model.now += ms;
    for (const done of responses) done(1);
  };

  it('is not raised by one that finds its keys free while the others are slow', () => {
    const model = new Model();
    offer(model, 64);
    answerAfter(model, 150, model.queue.splice(0));
    offer(model, 64);
    answerAfter(model, 10, model.queue.splice(-1));
    expect(offer(model, 1000)).toBeLessThan(10);
  });

  it('is raised if they are all fast', () => {
    const model = new Model();
    offer(model, 64);
    answerAfter(model, 10, model.queue.splice(0));
    expect(offer(model, 500)).toBe(500);
  });

  it('lets a bystander pass those that are stuck or have timed out', () => {
    const model = Object.assign(new Model(), { capacity: 0 });
    offer(model, 128);
    model.run(1, 0);
    for (const done of model.queue.splice(0, 64)) done(new RkvError('NO_LEADER', ''));
    model.run(1, 0);
    expect(offer(model, 1)).toBe(0);
    model.run(0.1, 0);
    answerAfter(model, 10, model.queue.splice(-1));
    expect(offer(model, 50)).toBe(50);
  });
});

describe('while shedding', () => {
  /** Offers each kind of work at `rate` a second, from clients that leave after `patienceMs`. */
  function storm(model: Model, seconds: number, loads: [Routed['work'], number, number][]) {
    const refused = loads.map(() => 0);
    for (let tick = 0; tick < (1000 * seconds) / TICK_MS; tick++) {
      for (const [i, [work, rate, patienceMs]] of loads.entries()) {
        for (let sent = 0; sent < (rate * TICK_MS) / 1000; sent++) {
          const requester = { hasLeft: false };
          model.clock.after(patienceMs, () => Object.assign(requester, { hasLeft: true }));
          const routed = { work, requestId: null, requester, deadline: Infinity } as Routed;
          model.admission.execute(routed, (response) => response === SHED && refused[i]!++);
        }
      }
      model.run(TICK_MS / 1000, 0);
    }
    return refused;
  }

  it('refills the places that a commit frees at once, with recent requests', () => {
    const model = new Model();
    model.run(3, 5000);
    model.capacity = 0;
    model.run(0.05, 5000);
    const before = model.routed.length;
    for (const done of model.queue.splice(0, 50)) done(1);
    expect(model.routed.length - before).toBeGreaterThan(25);
    expect(model.routed.slice(before).some(({ requester }) => requester!.hasLeft)).toBe(false);
  });

  it('lets the coordinator drop a transaction only once its client has left', () => {
    const model = Object.assign(new Model(), { capacity: 200 });
    model.admits({ hasLeft: false }, CROSS_SHARD);
    const { shedder } = model.routed[0]!;
    expect(shedder!.refusalFor({ hasLeft: true })).toBeNull();
    storm(model, 2, [[CROSS_SHARD, 600, 1000]]);
    expect(shedder!.refusalFor({ hasLeft: true })).toBe(SHED);
    expect(shedder!.refusalFor({ hasLeft: false })).toBeNull();
  });

  it('adds up the give-ups of several classes', () => {
    const model = Object.assign(new Model(), { capacity: 100 });
    const works = [INCR, CROSS_SHARD];
    for (let i = 0; i < 500; i++) for (const work of works) model.admits({ hasLeft: false }, work);
    storm(model, 0.2, [
      [INCR, 100, 500],
      [CROSS_SHARD, 100, 500],
    ]);
    expect(model.run(0.7, 0).refused).toBeGreaterThan(0);
  });

  it('refuses nothing of a class whose clients all keep waiting', () => {
    const model = Object.assign(new Model(), { capacity: 200 });
    const [impatient, patient] = storm(model, 4, [
      [CROSS_SHARD, 600, 1000],
      [INCR, 200, Infinity],
    ]);
    expect(impatient).toBeGreaterThan(0);
    expect(patient).toBe(0);
  });
});

describe('a Redis connection', () => {
  async function open(refusals: number) {
    const inner = new FakeRouter(() => 0);
    const midPipeline: unknown[] = [];
    const server = await startRespServer(
      serverOptions({
        execute(routed, done) {
          if (midPipeline.push(routed.requester?.isMidPipeline) > refusals)
            inner.execute(routed, done);
          else setImmediate(done, SHED);
        },
      }),
    );
    onTestFinished(() => server.close(0));
    const client = await RespClient.connect(server.address!);
    onTestFinished(() => client.close());
    const send = (...lines: string[]) => client.pipeline(lines.map((line) => line.split(' ')));
    return { send, midPipeline };
  }

  it('runs nothing of a refused pipeline, and then works again', async () => {
    const { send } = await open(1);
    const replies = await send('INCR k', 'GET k', 'MULTI', 'INCR k', 'EXEC', 'INCR k');
    const refused = replies.map((reply) => JSON.stringify(reply).includes('TRYAGAIN'));
    expect(refused).toEqual([true, true, false, false, true, true]);
    expect(await send('GET k')).toEqual([null]);
  });

  it('is subject to refusal only at the start of a pipeline', async () => {
    const { send, midPipeline } = await open(0);
    await send('INCR k', 'DBSIZE', 'INCR k');
    await send('INCR k');
    expect(midPipeline).toEqual([false, true, true, false]);
  });
});
