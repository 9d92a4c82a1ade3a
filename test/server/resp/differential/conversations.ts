/**
 * Scripted exchanges among clients A, B and C, for commands whose replies depend on other clients.
 * Each line is `client: command; command`, sent in one write. It ends in `...` if the client blocks.
 * A line without commands waits for the client's outstanding replies.
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import { vi } from 'vitest';
import { encode, endOfReply, RawClient } from './raw-client.js';

const POPS = [
  'blpop none KEY TIMEOUT',
  'brpop KEY KEY TIMEOUT',
  'blmove KEY out LEFT RIGHT TIMEOUT',
  'brpoplpush KEY out TIMEOUT',
  'blmpop TIMEOUT 2 none KEY RIGHT COUNT 2',
  'bzpopmin none KEY TIMEOUT',
  'bzpopmax KEY TIMEOUT',
  'bzmpop TIMEOUT 2 none KEY MAX COUNT 2',
];

function popConversation(template: string): string {
  const pop = (key: string, timeout: string) =>
    template.replaceAll('KEY', key).replace('TIMEOUT', timeout);
  const fill = template.startsWith('bz') ? 'zadd k 1 a 2.5 b 3 c' : 'rpush k a b c';
  const invalid = ['-1', 'x', 'nan', 'inf', '1e17'].map((timeout) => pop('text', timeout));
  return `
    A: set text v; ${pop('text', '0')}; ${invalid.join('; ')}
    A: ${pop('k', '0.01')}; multi; ${pop('k', '0')}; ${pop('text', '0')}; exec
    A: ${pop('k', '0')}; get text ...
    B: set text later; ${fill}
    A: ${pop('k', '0')}; lrange out 0 -1; command getkeys ${pop('k', '0')}`;
}

export const CONVERSATIONS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(POPS.map((template) => [template, popConversation(template)])),
  'invalid pops': `
    A: blmpop x 0 k LEFT; blmpop 0 2 k LEFT; blmpop x 1 k UP; bzmpop 0 1 k MIN COUNT 0
    A: blmove k out UP LEFT x; blpop k; client unblock x; client unblock 1 NOW`,
  'invalid CLIENT commands': `
    A: client pause 0 all x; client unblock 1 error x; client kill type foo id; client list id 0 -1`,
  'push messages while replies are off': `
    A: client reply skip; subscribe a b; client reply skip; psubscribe p*; client reply skip; unsubscribe a b
    B: client reply off; get k; multi; get k; psubscribe s; punsubscribe s; exec; sunsubscribe; subscribe; client reply on`,
  'keyspace-wide commands in MULTI and scripts': `
    A: multi; dbsize; keys *; scan 0; randomkey; flushdb; exec
    A: mset a 1 b 2 c 3; sadd s 1; select 1; set a 1; select 0
    B: multi; del a; set d 4; set e 5; dbsize; keys [ad]; scan 0 match d*; scan 0 type set count 99; exec
    B: multi; scan x; scan 0 count 0; scan 0 type none; scan 0 match; flushdb now; flushall a b; exec
    B: multi; keys; dbsize 1; randomkey 1; scan; exec
    A: watch b
    C: multi; set f 6; flushdb async; dbsize; get b; set g 7; randomkey; keys *; select 1; dbsize; exec
    A: multi; dbsize; exec
    A: eval_ro return{redis.call('dbsize'),redis.call('randomkey'),redis.pcall('flushdb')} 0
    A: eval return{redis.call('flushall'),redis.call('dbsize'),redis.call('randomkey')} 0
    C: dbsize`,
  'key priority': `
    A: rpush b 1; rpush c 2; blpop a c b 0; blpop a c b 0
    A: blpop a b c 0 ...
    B: multi; rpush c 3; rpush b 4; exec`,
  'first come, first served': `
    B: blpop k 0 ...
    A: blpop k 0 ...
    C: rpush k 1 2; blpop k 0 ...
    B:
    A: rpush k 3`,
  'changes that wake a client, and changes that do not': `
    A: blpop k 0 ...
    B: multi; rpush k gone; del k; exec; set k text; flushall; select 1; rpush k other; select 0
    B: blmove source k LEFT LEFT 0 ...
    C: rpush temporary moved; rename temporary source
    A:
    B:
    A: brpoplpush k text 0 ...
    B: set text v; eval redis.call('rpush','k','scripted') 0
    A: lrange k 0 -1; eval return(redis.call('blpop','none',0)) 0`,
  xread: `
    A: xadd s 1 f old; set text v; xread BLOCK 5 STREAMS s $; xread BLOCK 0 STREAMS s 0
    A: xread BLOCK 0 STREAMS text $; xread BLOCK 0 STREAMS s bad; xread BLOCK -1 STREAMS s $
    A: xread BLOCK 0 STREAMS none s $ $ ...
    B: xread BLOCK 0 STREAMS s 2 ...
    C: del s; xadd s 2 f new
    A: xadd s 3 f newer`,
  xreadgroup: `
    A: xreadgroup GROUP g a BLOCK 0 STREAMS s >; xgroup create s g $ MKSTREAM
    A: xreadgroup GROUP g a BLOCK 0 STREAMS s 0; xreadgroup GROUP g a BLOCK 5 STREAMS s >
    A: xreadgroup GROUP g a BLOCK 0 STREAMS s > ...
    B: xreadgroup GROUP g b BLOCK 0 STREAMS s > ...
    C: xadd s 1 f v
    A: xpending s g; xgroup destroy s g
    B: xgroup create s g $
    B: xreadgroup GROUP g b BLOCK 0 STREAMS s > ...
    C: flushall`,
  subscriptions: `
    A: unsubscribe; punsubscribe; sunsubscribe; subscribe news news sport; psubscribe n*
    B: psubscribe n*; ssubscribe news; subscribe news; ping; get k; client getname; get; unknown
    C: publish news 1; spublish news 2; publish nothing 3; publish other 4; pubsub numpat
    C: pubsub channels n*; pubsub numsub news none news; pubsub numsub; pubsub shardchannels
    C: pubsub shardnumsub news sport; pubsub CHANNELS a b; pubsub unknown; pubsub help me; publish news
    A: unsubscribe news none; unsubscribe; punsubscribe; get k
    B: sunsubscribe news; reset
    C: publish news 5; pubsub channels; pubsub numpat`,
  'publishing in transactions and scripts': `
    A: multi; subscribe news; exec; ssubscribe news
    B: multi; set a 1; publish news 1; eval redis.call('publish','news',2) 0; spublish news 3; set b 1; exec
    B: multi; publish news discarded; discard; watch a; del a; multi; publish news aborted; exec
    B: eval redis.call('publish','news',4)redis.call('incr','a')redis.call('incr','b') 0
    B: eval redis.call('publish','news',5)return{err='FAILED'} 0`,
};

/** Adds up `blocked_clients` over servers. */
export async function countBlocked(ports: readonly number[]): Promise<number> {
  let total = 0;
  for (const port of ports) {
    const client = await RawClient.connect(port);
    total += Number(/blocked_clients:(\d+)/.exec(await client.call(['info', 'clients']))?.[1]);
    client.close();
  }
  return total;
}

/** Records everything that one client receives. */
function startSpeaker(name: string, port: number) {
  const socket = connect(port, '127.0.0.1').setEncoding('latin1').setNoDelay(true);
  let received = '';
  let pings = 0;
  socket.on('data', (text: string) => {
    received += text;
  });
  return {
    send: (commands: string) =>
      socket.write(
        Buffer.concat(commands.split('; ').map((command) => encode(command.split(' ')))),
      ),
    /** Waits for all replies so far. Subscribers may send PING too. */
    async sync(): Promise<void> {
      this.send(`ping sync-${++pings}`);
      while (!received.includes(`sync-${pings}\r\n`)) await once(socket, 'data');
    },
    async waitUntilBlocked(): Promise<void> {
      const observer = await RawClient.connect(port);
      const blocked = new RegExp(`name=${name} .*flags=b`);
      await vi.waitUntil(async () => blocked.test(await observer.call(['client', 'list'])), {
        interval: 5,
        timeout: 10_000,
      });
      observer.close();
    },
    /** Returns the replies after HELLO. */
    async finish(): Promise<string[]> {
      await this.sync();
      this.send('quit');
      await once(socket, 'close');
      return received.slice(endOfReply(received, 0)).split('\r\n');
    },
  };
}

/** Plays a conversation on an empty keyspace, spreading the clients over `ports`. */
export async function play(
  conversation: string,
  ports: readonly number[],
  protocol: 2 | 3,
): Promise<string[][]> {
  const speakers = new Map(
    ['A', 'B', 'C'].map((name, i) => [name, startSpeaker(name, ports[i % ports.length]!)]),
  );
  for (const [name, speaker] of speakers) speaker.send(`hello ${protocol} setname ${name}`);
  for (const line of `A: flushall${conversation}`.split('\n')) {
    const [, name = '', commands, blocks] = /(\w): ?(.*?)( \.\.\.)?$/.exec(line) ?? [];
    const speaker = speakers.get(name)!;
    if (commands) speaker.send(commands);
    await (blocks ? speaker.waitUntilBlocked() : speaker.sync());
  }
  return Promise.all([...speakers.values()].map((speaker) => speaker.finish()));
}
