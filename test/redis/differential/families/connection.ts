/** Connection and server commands whose replies are comparable across servers. */
import * as fc from 'fast-check';
import {
  bytes,
  type Family,
  integer,
  key,
  many,
  small,
  tail,
  token,
  value,
} from '../arbitraries.js';

const none = fc.constant([] as string[]);
const onOff = token('ON', 'OFF', 'FOO').map((found) => [found]);
const printable = fc.constantFrom('me', 'x-1', '', 'with space', 'line\nfeed', 'é', 'a:b');
/** Command names that both servers know, plus invalid ones. */
const command = fc.constantFrom(
  ...['get', 'SET', 'mset', 'del', 'ping', 'nothing', '', 'client|setname', 'config', 'exec'],
);
const fullCommand = fc.constantFrom<string[]>(
  ['get', 'a'],
  ['mset', 'a', '1', 'b', '2'],
  ['mget', 'a', 'b', 'c'],
  ['del', 'x'],
  ['rename', 'a', 'b'],
  ['bitop', 'and', 'd', 's', 't'],
  ['renamenx', 'a', 'b'],
  ['copy', 'a', 'b', 'replace'],
  ['pfmerge', 'd', 'a', 'b'],
  ['sort', 'a', 'store', 'b'],
  ['set', 'a', '1', 'px', '5', 'get'],
  ['bitfield', 'a', 'get', 'u8', '0'],
  ['bitfield', 'a', 'incrby', 'u8', '0', '1'],
  ['lcs', 'a', 'b'],
  ['msetnx', 'a', '1', 'b', '2'],
  ['ping'],
  ['nothing', 'a'],
  ['get'],
  ['set', 'a', '1', 'EX', '5'],
  ['client', 'setname', 'x'],
);
const setting = fc.constantFrom(
  ...[
    'maxmemory',
    'maxmemory-policy',
    'appendonly',
    'save',
    'databases',
    'nothing',
    'max[',
    'TIMEOUT',
  ],
);

export const CONNECTION: Family = {
  ping: many(value, 0, 2),
  echo: many(value, 1, 1),
  select: tail(fc.constantFrom('0', '1', '15', '16', '-1', 'x', '', '99999999999')),
  hello: fc.oneof(
    tail(fc.constantFrom('2', '3', '4', '1', 'x', '')),
    none,
    tail(fc.constantFrom('2', '3'), token('SETNAME'), printable),
    tail(
      fc.constantFrom('2', '3'),
      token('AUTH', 'FOO'),
      many(fc.constantFrom('default', 'x'), 0, 2),
    ),
  ),
  auth: fc.oneof(
    many(value, 1, 3),
    tail(fc.constant('default'), value),
    tail(fc.constant('me'), value),
  ),
  reset: none,
  quit: none,
  'client|id': none,
  'client|info': none,
  'client|list': fc.oneof(
    none,
    tail(token('TYPE'), token('normal', 'master', 'replica', 'pubsub', 'foo')),
    tail(token('ID'), many(fc.constantFrom('99999999', 'x', '0', '-1'), 0, 2)),
    tail(token('FOO')),
  ),
  'client|getname': none,
  'client|setname': tail(printable),
  'client|no-evict': onOff,
  // Valid forms of ON send messages at any time. See integration/redis-tracking.test.ts.
  'client|tracking': fc.oneof(
    tail(token('OFF', 'FOO'), many(token('BCAST', 'NOLOOP', 'PREFIX', 'REDIRECT', 'FOO'), 0, 2)),
    tail(token('ON', 'OFF'), token('REDIRECT'), fc.constantFrom('0', '-1', '99999999', 'x')),
    tail(token('ON'), token('OPTIN'), token('OPTOUT', 'BCAST')),
    tail(token('ON'), token('PREFIX'), bytes),
  ),
  'client|trackinginfo': none,
  'client|getredir': none,
  'client|caching': tail(token('YES', 'NO')),
  'client|unblock': fc.oneof(
    tail(fc.constantFrom('99999999', 'x', '-1')),
    tail(fc.constantFrom('99999999', '-1', 'x'), token('TIMEOUT', 'ERROR', 'FOO')),
  ),
  'client|pause': fc.oneof(
    tail(fc.constantFrom('0', '-1', 'x', '9223372036854775807')),
    tail(fc.constantFrom('0', 'x'), token('WRITE', 'ALL', 'FOO')),
  ),
  'client|unpause': none,
  'client|reply': tail(token('ON', 'FOO')),
  'client|kill': fc.oneof(
    tail(fc.constantFrom('127.0.0.1:1', 'x', '')),
    tail(token('ID'), fc.constantFrom('99999999', '0', 'x', '-1')),
    tail(token('ADDR', 'LADDR'), fc.constant('127.0.0.1:1')),
    tail(token('TYPE'), token('pubsub', 'master', 'foo')),
    tail(token('USER'), fc.constant('unknown-user')),
    tail(token('ADDR'), fc.constant('127.0.0.1:1'), token('SKIPME'), token('YES', 'NO', 'FOO')),
    tail(token('FOO'), bytes),
    tail(token('ID'), fc.constant('1'), token('FOO')),
  ),
  'client|help': none,
  'command|help': none,
  command: none,
  'command|count': none,
  'command|docs': many(command, 0, 2),
  'command|list': fc.oneof(
    none,
    tail(token('FILTERBY'), token('MODULE'), fc.constant('x')),
    tail(token('FILTERBY'), token('ACLCAT', 'PATTERN'), fc.constantFrom('nothing', 'hello', '[')),
    tail(token('FILTERBY', 'FOO'), many(bytes, 0, 3)),
  ),
  'command|info': many(fc.constantFrom('nothing', '', 'x|y'), 1, 2),
  'command|getkeys': tail(fullCommand),
  'command|getkeysandflags': tail(fullCommand),
};

export const SERVER: Family = {
  info: fc.oneof(none, many(token('server', 'clients', 'nothing', 'all', 'everything'), 1, 2)),
  'config|get': many(setting, 1, 2),
  'config|set': fc.oneof(
    tail(fc.constantFrom('maxmemory', 'nothing', 'slowlog-max-len'), fc.constantFrom('0', 'x')),
    tail(fc.constant('maxmemory-policy'), fc.constantFrom('noeviction', 'foo')),
    tail(fc.constant('notify-keyspace-events'), fc.constantFrom('', 'foo!')),
    tail(setting, value, setting),
  ),
  'config|help': none,
  'config|resetstat': none,
  'config|rewrite': none,
  lastsave: none,
  time: none,
  role: none,
  wait: tail(fc.constantFrom('0', '1', 'x', '-1'), fc.constantFrom('1', 'x', '-1')),
  'slowlog|get': fc.oneof(none, tail(fc.constantFrom('0', '10', '-1', '-2', 'x'))),
  'slowlog|help': none,
  'slowlog|len': none,
  'slowlog|reset': none,
  'latency|help': none,
  'latency|latest': none,
  'latency|history': tail(fc.constantFrom('command', 'nothing')),
  'latency|reset': many(fc.constantFrom('command', 'nothing'), 0, 2),
  'latency|doctor': none,
  'latency|histogram': many(fc.constantFrom('nothing', 'x|y'), 1, 2),
  'module|list': none,
  'module|help': none,
  'memory|help': none,
  'memory|doctor': none,
  'memory|stats': none,
  debug: tail(token('SLEEP', 'RELOAD', 'FOO'), fc.constant('0')),
};

const UNSUPPORTED = [
  ...['addslots', 'addslotsrange', 'bumpepoch', 'delslots', 'delslotsrange', 'failover'],
  ...['flushslots', 'forget', 'meet', 'replicate', 'reset', 'saveconfig', 'set-config-epoch'],
  'setslot',
];

/** Compares the cluster listener with Redis in cluster mode. */
export const CLUSTER: Family = {
  readonly: none,
  readwrite: none,
  asking: none,
  'cluster|keyslot': tail(fc.oneof(key, value, bytes)),
  'cluster|slots': none,
  'cluster|shards': none,
  'cluster|nodes': none,
  'cluster|info': none,
  'cluster|myid': none,
  'cluster|help': none,
  'cluster|links': none,
  ...Object.fromEntries(
    ['replicas', 'slaves', 'count-failure-reports'].map((name) => [
      `cluster|${name}`,
      tail(fc.constantFrom('x', '', '0'.repeat(40))),
    ]),
  ),
  'cluster|countkeysinslot': tail(integer),
  'cluster|getkeysinslot': tail(integer, small),
  ...Object.fromEntries(UNSUPPORTED.map((name) => [`cluster|${name}`, tail(fc.constant('x'))])),
};
