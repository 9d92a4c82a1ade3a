/** Scripts that a follower forwards without their source. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { IncomingSources } from '../../../src/cluster/peers/forwarded-sources.js';
import { Messenger, methodId } from '../../../src/cluster/peers/messenger.js';
import { sha1Hex } from '../../../src/kv/scripting/source.js';
import { encodeCommand } from '../../redis/support/encode-command.js';
import { type PlainValue, toPlain } from '../../redis/support/resp-value.js';
import { openRedisPort } from '../node/redis-port.js';
import { command } from './client.js';
import { Scenario } from './scenario.js';

const SOURCE = "redis.call('incr', KEYS[1]) return redis.call('get', KEYS[1])".padEnd(1000);
const SHA = sha1Hex(Buffer.from(SOURCE));
const CALL = ['evalsha', SHA, '1', 'n'];
const PIPELINE = [CALL, ['append', 'n', '0'], CALL, ['multi'], CALL, CALL, ['exec']];

function duplicateForwards(): void {
  const { serve } = Messenger.prototype;
  vi.spyOn(Messenger.prototype, 'serve').mockImplementation(function (
    this: Messenger,
    method,
    body,
    respond,
  ) {
    serve.call(this, method, body, respond);
    if (method === methodId('forward')) serve.call(this, method, body, () => undefined);
  });
}

it.for([false, true])(
  'runs a pipeline once and in order on any leader (duplicates: %s)',
  async (hasDuplicates) => {
    onTestFinished(() => void vi.restoreAllMocks());
    const scenario = await Scenario.open({ spreadLeaders: false, options: { shards: 1 } });
    const follower = scenario.node(3);
    const lookups = vi.spyOn(IncomingSources.prototype, 'get');
    const hasMissed = () => lookups.mock.results.some(({ type }) => type === 'throw');
    if (hasDuplicates) duplicateForwards();

    async function runPipeline(): Promise<void> {
      await scenario.execute(command('set', 'n', '0'), follower);
      const { process, resp } = follower.running!;
      const replies: PlainValue[] = [];
      const connection = openRedisPort(resp!)((reply) => replies.push(toPlain(reply)));
      const input = Buffer.concat(PIPELINE.map((args) => encodeCommand(args)));
      process.receive('request', () => connection.onData(input));
      await scenario.until('all are answered', () => replies.length === PIPELINE.length);
      expect(String(replies.at(-1))).toBe('12,13');
      expect(await scenario.get('n', follower)).toBe('13');
    }

    await scenario.execute(command('eval', SOURCE, '1', 'n'), follower);
    await runPipeline();
    await scenario.makeLeader(2);
    await runPipeline();
    expect(hasMissed()).toBe(false);

    scenario.kill(1);
    await scenario.start(1);
    await scenario.makeLeader(1);
    await runPipeline();
    expect(hasMissed()).toBe(true);

    // The leader has received the source, but not from one of its own clients.
    const byDigest = scenario.execute(command('evalsha', SHA, '1', 'n'), scenario.node(1));
    expect(await byDigest.catch(String)).toContain('No matching script');
  },
);
