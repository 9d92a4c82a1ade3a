// A fake `rkv serve` that binds its gRPC port, reports over IPC and exits like a real node.
// FAKE_SERVE (JSON, keyed by node ID) makes it misbehave: {"2": {"exit": 8, "code": "CORRUPT",
// "message": "…", "times": 1, "hang": true, "ignoreSigterm": true}}
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';

const flag = (name) => process.argv.find((arg) => arg.startsWith(`--${name}=`))?.split('=')[1];
const id = Number(flag('node-id'));
const dir = flag('data-dir');
const behavior = JSON.parse(process.env.FAKE_SERVE ?? '{}')[id] ?? {};
const report = (message) => new Promise((done) => process.send(message, () => done()));

process.on('disconnect', () => process.exit(0));
process.on('SIGTERM', () => {
  if (!behavior.ignoreSigterm) process.exit(0);
});

// Reports the request count as fault hits, and saves the last payload to a file for tests to read.
let requests = 0;
process.on('message', (message) => {
  if (message === 'stop') return void process.emit('SIGTERM');
  if (!process.argv.includes('--inject-faults')) return;
  const [name, payload] = Object.entries(message).find(
    ([key]) => key === 'faults' || key === 'list',
  );
  writeFileSync(join(dir, `${name}.new`), JSON.stringify(payload));
  renameSync(join(dir, `${name}.new`), join(dir, name));
  requests += 1;
  void report({
    kind: 'ack',
    requestId: message.requestId,
    hits: { disk: requests, clock: requests * 10 },
  });
});

mkdirSync(dir, { recursive: true });
const starts = join(dir, 'starts');
appendFileSync(starts, 'x');
if (!existsSync(join(dir, 'node.json'))) {
  const identity = { clusterId: flag('cluster-id'), nodeId: id };
  writeFileSync(join(dir, 'node.json'), JSON.stringify(identity));
}
const count = readFileSync(starts).length;
process.stdout.write(`fake node ${id}, start ${count}, argv ${process.argv.slice(2).join(' ')}\n`);

const misbehaves = count <= (behavior.times ?? Number.POSITIVE_INFINITY);
if (behavior.exit !== undefined && misbehaves) {
  const { code, message, hint } = behavior;
  if (code) await report({ kind: 'failed', code, message, hint });
  process.exit(behavior.exit);
}

const port = Number(flag('listen-grpc').split(':')[1]);
const server = createServer((socket) => socket.end());
server.on('error', async () => {
  await report({ kind: 'failed', code: 'PORT_TAKEN', message: `port ${port} is taken` });
  process.exit(7);
});
server.listen(port, '127.0.0.1', () => {
  if (behavior.hang) return;
  const grpc = `127.0.0.1:${port}`;
  const peer = flag('listen-peer');
  const addresses = { grpc, redis: null, http: null, peer, redisCluster: null, sentinel: null };
  void report({ kind: 'ready', nodeId: id, addresses });
});
