import { readFileSync } from 'node:fs';
import Fastify from 'fastify';
import { expect, it } from 'vitest';
import { commandAccesses } from '../../../src/kv/access/command-accesses.js';
import { COMMAND_TABLE } from '../../../src/kv/commands/table.js';
import { ADMIN_COMMANDS, GRPC_RULES } from '../../../src/server/auth/rules.js';
import { authorizeRequests } from '../../../src/server/http/authorize.js';
import { memoryAccessControl } from './support.js';

it('has a rule for every RPC', () => {
  const paths = ['Kv', 'Admin'].flatMap((service) => {
    const proto = readFileSync(
      new URL(`../../../proto/${service.toLowerCase()}.proto`, import.meta.url),
      'utf8',
    );
    return [...proto.matchAll(/^\s*rpc (\w+)/gm)].map(([, name]) => `/rkv.v1.${service}/${name}`);
  });
  expect([...GRPC_RULES.keys()].filter((path) => path.startsWith('/rkv.')).sort()).toEqual(
    paths.sort(),
  );
});

it('refuses to add an HTTP route that has no rule', () => {
  const app = Fastify();
  authorizeRequests(app, memoryAccessControl().auth);
  expect(() => app.get('/v1/new', () => '')).toThrow('GET /v1/new');
});

it('audits every data command that needs the admin right, and lets scripts call only the flushes', () => {
  const args = new Array(8).fill(Buffer.from('1'));
  const specs = COMMAND_TABLE.filter((spec) =>
    [...commandAccesses(spec, args)].some(({ kind }) => kind === 'admin'),
  );
  expect(new Set(specs.map(({ name }) => name))).toEqual(ADMIN_COMMANDS);
  const scriptable = specs.filter(({ handler, flags }) => handler && !flags.includes('noscript'));
  expect(scriptable.map(({ name }) => name)).toEqual(['flushdb', 'flushall']);
});
