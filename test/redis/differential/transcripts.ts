/**
 * The handshake and discovery commands of clients that the tests cannot install, with the replies
 * each client requires. They are not recorded from running clients.
 */
import { expect } from 'vitest';
import { CLOSED, type RawClient } from './raw-client.js';

type Listener = 'redis' | 'redisCluster';
/** Matches the raw latin1 reply. Null if the client accepts any reply, including an error. */
type Expected = RegExp | null;

interface TranscriptStep {
  readonly tokens: readonly string[];
  readonly expected: Readonly<Record<Listener, Expected>>;
}

export interface Transcript {
  readonly client: string;
  readonly needsAdmin?: boolean;
  readonly steps: readonly TranscriptStep[];
}

const step = (line: string, redisCluster: Expected, redis = redisCluster): TranscriptStep => ({
  tokens: line.split(' '),
  expected: { redis, redisCluster },
});

const OK = /^\+OK\r\n$/;
/** A map with what Lettuce keeps (id, mode, version, role) and Jedis needs (proto). */
const HELLO =
  /^%7\r\n(?=[\s\S]*server)(?=[\s\S]*version)(?=[\s\S]*proto\r\n:3)(?=[\s\S]*id\r\n:\d)(?=[\s\S]*mode)(?=[\s\S]*role\r\n\$6\r\nmaster)/;
/** Ranges with an address each: first slot, last slot, [host, port, id …]. */
const SLOTS = /^\*\d+\r\n\*\d+\r\n:0\r\n:\d+\r\n\*4\r\n\$\d+\r\n127\.0\.0\.1\r\n:\d+\r\n\$40\r\n/;
const NODES =
  /^(=\d+\r\ntxt:|\$\d+\r\n)(.*\n)*[0-9a-f]{40} 127\.0\.0\.1:\d+@\d+ myself,master - 0 0 \d+ connected \d+-\d+/;
const DISABLED = /^-ERR This instance has cluster support disabled/;
/** Two keys in different slots, and another database, which standalone mode permits. */
const STANDALONE_STEPS = [
  step('MGET missing:1 missing:2', null, /^\*2\r\n/),
  step('SELECT 1', /^-ERR SELECT is not allowed in cluster mode/, OK),
];
const COMMAND = /^\*\d+\r\n\*10\r\n/;

export const TRANSCRIPTS: readonly Transcript[] = [
  {
    client: 'Jedis',
    steps: [
      step('HELLO 3 SETNAME app', HELLO),
      step('CLIENT SETINFO LIB-NAME jedis', OK),
      step('CLIENT SETINFO LIB-VER 6.0.0', OK),
      step('SELECT 0', OK),
      step('CLUSTER SLOTS', SLOTS, DISABLED),
      step('READONLY', OK),
      step('PING', /^\+PONG\r\n$/),
    ],
  },
  {
    client: 'Lettuce',
    steps: [
      step('HELLO 3 SETNAME app', HELLO),
      step('CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type internal-ip', null),
      step('CLIENT SETINFO lib-name Lettuce', OK),
      step('CLIENT SETINFO lib-ver 6.5.0.RELEASE', OK),
      step('CLUSTER NODES', NODES, DISABLED),
      step(
        'INFO',
        /^=\d+\r\ntxt:# Server\r\n(?=[\s\S]*connected_clients:\d)(?=[\s\S]*master_repl_offset:\d)/,
      ),
      step('READONLY', OK),
    ],
  },
  {
    client: 'go-redis',
    steps: [
      step('HELLO 3', HELLO),
      step('CLIENT SETINFO LIB-NAME go-redis(,go1.24.0)', OK),
      step('CLIENT SETINFO LIB-VER 9.7.0', OK),
      step('CLIENT MAINT_NOTIFICATIONS ON', null),
      step('CLUSTER SLOTS', SLOTS, DISABLED),
      step('COMMAND', COMMAND),
      step('READONLY', OK),
    ],
  },
  {
    client: 'rueidis',
    steps: [
      step('HELLO 3', HELLO),
      step('CLIENT TRACKING ON OPTIN', OK),
      step('CLIENT SETINFO LIB-NAME rueidis', OK),
      // It falls back to standalone mode if the error mentions "cluster".
      step('CLUSTER SLOTS', SLOTS, DISABLED),
      step('CLUSTER SHARDS', /^\*\d+\r\n%2\r\n\$5\r\nslots\r\n/, DISABLED),
      ...STANDALONE_STEPS,
    ],
  },
  {
    client: 'StackExchange.Redis',
    steps: [
      step('CLIENT SETNAME app', OK),
      step('CLIENT SETINFO lib-name SE.Redis', OK),
      step('CLIENT ID', /^:\d+/),
      step('CONFIG GET replica-read-only', /^\*|^-NOPERM/),
      step('CONFIG GET databases', /databases\r\n\$\d\r\n\d+|^-NOPERM/),
      // A reply would make the server a sentinel.
      step('SENTINEL MASTERS', /^-/),
      step('INFO replication', /\nrole:master\r/),
      step('INFO server', /\nredis_mode:cluster\r/, /\nredis_mode:standalone\r/),
      step('CLUSTER NODES', NODES, DISABLED),
      step('GET __Booksleeve_TieBreak', null, /^\$-1\r\n$/),
      step('ECHO id', /^\$2\r\nid\r\n$/),
      ...STANDALONE_STEPS,
      step('SUBSCRIBE __Booksleeve_MasterChanged', /^\*3\r\n\$9\r\nsubscribe/),
    ],
  },
  {
    client: 'Redisson',
    steps: [
      step('PING', /^\+PONG\r\n$/),
      step('CLUSTER NODES', NODES, DISABLED),
      step('CLUSTER INFO', /\ncluster_state:ok\r/, DISABLED),
      step('INFO REPLICATION', /\nconnected_slaves:\d+\r/),
      step('READONLY', OK),
    ],
  },
  {
    client: 'redis-py 8',
    steps: [
      step('HELLO 3', HELLO),
      step('CLIENT MAINT_NOTIFICATIONS ON', null),
      step('CLIENT SETNAME app', OK),
      step('CLIENT SETINFO LIB-NAME redis-py', OK),
      step('CLIENT SETINFO LIB-VER 8.0.0', OK),
      step('SELECT 0', OK),
      step('CLUSTER SLOTS', SLOTS, DISABLED),
      step('COMMAND', COMMAND),
      step('COMMAND GETKEYS MSET a 1 b 2', /^\*2\r\n\$1\r\na\r\n\$1\r\nb\r\n$/),
      step('PING', /^\+PONG\r\n$/),
    ],
  },
  {
    client: 'a client that knows RESP2 only',
    needsAdmin: true,
    steps: [
      step('HELLO 9', /^-NOPROTO /),
      step('NOSUCH', /^-ERR unknown command/),
      step('CLIENT SETNAME app', OK),
      step('CLUSTER SHARDS', /^\*\d+\r\n\*4\r\n\$5\r\nslots\r\n/, DISABLED),
      step('CONFIG GET maxmemory-policy', /noeviction/),
      step('ECHO hello', /^\$5\r\nhello\r\n$/),
    ],
  },
];

/** Checks every reply of a transcript, and closes the connection. Its node must lead a shard. */
export async function replay({ steps }: Transcript, client: RawClient, listener: Listener) {
  try {
    for (const { tokens, expected } of steps) {
      const reply = await client.call(tokens);
      const label = `${listener} ${tokens.join(' ')}`;
      expect(reply, label).not.toBe(CLOSED);
      if (expected[listener] !== null) expect(reply, label).toMatch(expected[listener]);
    }
  } finally {
    client.close();
  }
}
