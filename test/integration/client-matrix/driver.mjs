/** Drives ioredis or node-redis. See client-matrix.test.ts for the protocol. */
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';

const [library, mode, ...ports] = process.argv.slice(2);
const nodes = ports.map((port) => ({ host: '127.0.0.1', port: Number(port) }));
const login = { username: 'app', password: process.env.PASSWORD };
const tls = { ca: readFileSync(process.env.CA_FILE) };
const name = 'mymaster';

async function createIoredis() {
  const { Cluster, Redis } = await import('ioredis');
  if (mode === 'cluster')
    return new Cluster(nodes, { redisOptions: { ...login, tls, socketTimeout: 2000 } });
  const sentinel = {
    name,
    sentinels: nodes,
    sentinelTLS: tls,
    enableTLSForSentinelMode: true,
    sentinelUsername: login.username,
    sentinelPassword: login.password,
  };
  return new Redis({ ...(mode === 'sentinel' ? sentinel : nodes[0]), ...login, tls, db: 1 });
}

async function createNodeRedis() {
  const { createClient, createCluster, createSentinel } = await import('redis');
  const defaults = { ...login, socket: { tls: true, ...tls } };
  if (mode === 'cluster') {
    const socket = { ...defaults.socket, socketTimeout: 2000, reconnectStrategy: 200 };
    const rootNodes = nodes.map((socket) => ({ socket }));
    return createCluster({ rootNodes, defaults: { ...defaults, socket, pingInterval: 1000 } });
  }
  if (mode === 'standalone')
    return createClient({ ...login, socket: { ...defaults.socket, ...nodes[0] }, database: 1 });
  return createSentinel({
    name,
    sentinelRootNodes: nodes,
    sentinelClientOptions: defaults,
    nodeClientOptions: { ...defaults, database: 1 },
  });
}

const client = await (library === 'ioredis' ? createIoredis() : createNodeRedis());
client.on('error', (error) => process.stderr.write(`${error}\n`));
if (library !== 'ioredis') await client.connect();

function read(keys) {
  if (mode === 'cluster') return Promise.all(keys.map((key) => client.get(key)));
  return library === 'ioredis' ? client.mget(keys) : client.mGet(keys);
}

async function run([verb, ...keys]) {
  if (verb === 'read') return (await read(keys)).join(' ');
  if (mode === 'cluster') await Promise.all(keys.map((key) => client.set(key, key)));
  else await keys.reduce((multi, key) => multi.set(key, key), client.multi()).exec();
  return 'OK';
}

for await (const line of createInterface({ input: process.stdin })) {
  const reply = await run(line.split(' ')).catch((error) => JSON.stringify(String(error)));
  process.stdout.write(`${reply}\n`);
}
process.exit();
