/** Option precedence, validation and error messages. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { homedir, tmpdir } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { type Interfaces, Parser } from '@oclif/core';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { optionFlags, optionsFromFlags } from '../../src/cli/option-flags.js';
import { loadOptions, resolveEmbeddedOptions, toFlags } from '../../src/config/load.js';
import { envVarName, flagName } from '../../src/config/option-spec.js';
import { defaultOptions, immutableOptions } from '../../src/config/options.js';
import { OPTION_NAMES, optionSpec } from '../../src/config/specs.js';

let dir: string;
beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-config-'));
});
afterAll(() => rm(dir, { recursive: true }));

async function writeConfig(text: string): Promise<string> {
  const path = join(dir, 'server.yaml');
  await writeFile(path, text);
  return path;
}

const usageMessage = async (promise: Promise<unknown>): Promise<string> => {
  const error = await promise.then(
    () => null,
    (thrown: unknown) => thrown,
  );
  expect(error).toMatchObject({ code: 'USAGE', exitCode: 2 });
  return (error as Error).message;
};

describe('precedence', () => {
  it('is file < environment < flag, and records the origin of each value', async () => {
    const file = await writeConfig('nodeId: 2\nshards: 8\nelectionMs: 2s\n');
    const env = { RKV_SHARDS: '16', RKV_BALANCE_MS: '200ms' };
    const loaded = await loadOptions({ file, env, flags: { balanceMs: 250 } });
    expect(loaded.options).toEqual(
      defaultOptions({
        nodeId: 2,
        shards: 16,
        electionMs: 2000,
        heartbeatMs: 200,
        balanceMs: 250,
        dataDir: join(dir, 'data'),
      }),
    );
    const { nodeId, shards, balanceMs, engine } = loaded.origins;
    expect({ nodeId, shards, balanceMs, engine }).toEqual({
      nodeId: 'file',
      shards: 'environment',
      balanceMs: 'flag',
      engine: 'default',
    });
  });

  it('takes an empty variable as not set', async () => {
    const { options } = await loadOptions({ env: { RKV_SHARDS: '' } });
    expect(options.shards).toBe('auto');
  });

  it('reads sizes and times with units', async () => {
    const file = await writeConfig(
      'segmentBytes: 8 MiB\nscrubBytesPerSecond: 2MiB/s\nflushAgeMs: 1s\n',
    );
    const { options } = await loadOptions({ file });
    expect(options.segmentBytes).toBe(8 * 1024 * 1024);
    expect(options.scrubBytesPerSecond).toBe(2 * 1024 * 1024);
    expect(options.flushAgeMs).toBe(1000);
  });

  it('returns allowed extra keys with their line numbers', async () => {
    const file = await writeConfig('nodeId: 1\nlabels:\n  zone: a\n');
    const { extras } = await loadOptions({ file, extraKeys: ['labels'] });
    expect(extras.get('labels')?.line).toBe(2);
  });
});

describe('a file as people write it', () => {
  const load = async (text: string) =>
    (await loadOptions({ file: await writeConfig(text) })).options;

  it('gives the same options for any line end, BOM, quoting and spacing', async () => {
    const word = fc.oneof(
      fc.constantFrom(
        '007',
        '1.10',
        '01',
        '1e3',
        '0x1F',
        'TRUE',
        '.inf',
        '+1',
        '12345678901234567890',
      ),
      fc.stringMatching(/^[a-m0-9][a-z0-9.]{0,8}$/),
    );
    const style = fc.record({
      lineEnd: fc.constantFrom('\n', '\r\n', '\r'),
      start: fc.constantFrom('', '\ufeff'),
      quote: fc.constantFrom('', '"', "'"),
      space: fc.constantFrom(' ', '   ', '\t'),
      filler: fc.constantFrom([], [''], ['# comment'], ['---']),
    });
    await fc.assert(
      fc.property(word, fc.integer({ min: 1, max: 256 }), style, async (name, shards, style) => {
        const { lineEnd, start, quote, space, filler } = style;
        const lines = Object.entries({ clusterName: name, adminPasswordFile: name, shards }).map(
          ([key, value]) => `${key}:${space}${quote}${value}${quote}${space}`,
        );
        expect(await load(start + ['# rkv', ...filler, ...lines].join(lineEnd))).toMatchObject({
          clusterName: name,
          adminPasswordFile: join(dir, name),
          shards,
        });
      }),
    );
  });

  it.each([
    ['memory: 2Gi', { memory: 2 * 1024 ** 3 }],
    ['watchRetentionMs: 1h30m', { watchRetentionMs: 5_400_000 }],
    ['maxConnections: 1e3', { maxConnections: 1000 }],
    ['holdClusterVersion: Yes', { holdClusterVersion: true }],
    ['clusterName: &name a\nleaderZone: *name', { leaderZone: 'a' }],
    ['<<: [{shards: 2, nodeId: 2}, {shards: 3}]\nnodeId: 4', { shards: 2, nodeId: 4 }],
    ['clusterName: !!str 010', { clusterName: '010' }],
    ['adminPasswordFile: null\nleaderZone:', { adminPasswordFile: null, leaderZone: null }],
    ['dataDir: ~/store', { dataDir: join(homedir(), 'store') }],
  ])('reads %j', async (text, options) => expect(await load(text)).toMatchObject(options));

  it.each([
    ['dataDir: !env DATA', 'the tag !env is not supported'],
    ['dataDir: $DATA/rkv', 'does not expand'],
    ['dataDir: ~rkv/data', 'does not expand'],
    ['memory: 512m', 'write 512MiB or 512MB'],
    ['jobBytesPerSecond: 100Mb/s', 'b can mean bits'],
    ['watchRetentionMs: 1M', 'M can mean months'],
    ['watchRetentionMs: 1h30', 'must be a duration'],
    ['maxConnections: 10.000', 'without separators'],
    ['httpAllowedHosts: *.example.com', 'quote text with a *'],
    ['shards: 1\n---\nadminPasswordFile: a', ':2: expected only one YAML document'],
    [' \n', 'is empty'],
    ['shards:\u00a01\nnodeId: 2', 'a plain space after the colon'],
  ])('refuses %j by name', async (text, message) => {
    expect(await usageMessage(load(text))).toContain(message);
  });

  it('resolves the paths of the file against it, and leaves others to the working directory', async () => {
    const file = relative('.', await writeConfig('adminPasswordFile: ../password\n'));
    expect((await loadOptions({ file })).options).toMatchObject({
      dataDir: join(dir, 'data'),
      adminPasswordFile: join(dir, '../password'),
    });
    const sources = { file, flags: { dataDir: 'here' }, env: { RKV_ADMIN_PASSWORD_FILE: '~/pw' } };
    expect((await loadOptions(sources)).options).toMatchObject({
      dataDir: 'here',
      adminPasswordFile: join(homedir(), 'pw'),
    });
  });
});

describe('validation', () => {
  it.each([
    ['nodeId: 1\nshard: 4\n', ":2: unknown key 'shard'; did you mean 'shards'?"],
    ['frobnicate: 4\n', ":1: unknown key 'frobnicate'"],
    ['shards: [4\n', ':2: Flow sequence'],
    ['shards: 4\nshards: 5\n', ":2: 'shards' is listed twice"],
    ['- 1\n', ": expected 'name: value' lines"],
    ['shards:\n  - 1\n', ':1: shards takes one value, not a list or map'],
    ['\nshards: 257\n', ":2: shards must be an integer from 1 to 256, or auto, not '257'"],
    ['shards: 4.5\n', ":1: shards must be an integer from 1 to 256, or auto, not '4.5'"],
    ['engine: rocks\n', ":1: engine must be one of level, memory, not 'rocks'"],
    [
      'holdClusterVersion: yes please\n',
      ":1: holdClusterVersion must be true or false, not 'yes please'",
    ],
    ['listenGrpc: "7410"\n', ":1: listenGrpc must be an address like 127.0.0.1:7410, not '7410'"],
    ['flushBytes: much\n', ":1: flushBytes must be a size from 64 KiB to 16 MiB, not 'much'"],
  ])('file %j', async (text, message) => {
    const file = await writeConfig(text);
    expect(await usageMessage(loadOptions({ file }))).toContain(`${file}${message}`);
  });

  it('names the variable and the flag', async () => {
    expect(await usageMessage(loadOptions({ env: { RKV_SHARDS: 'x' } }))).toContain('RKV_SHARDS: ');
    expect(await usageMessage(loadOptions({ flags: { nodeId: 0 } }))).toContain('--node-id: ');
  });

  it.each([
    ['RKV_ADMIN_PASSWORD', 'put the password in a file'],
    ['RKV_REQUIREPASS', 'put the password in a file'],
    ['RKV_ROOT_PASSWORD_FILE', 'RKV_ADMIN_PASSWORD_FILE'],
    ['RKV_ADMIN_PASWORD_FILE', 'did you mean RKV_ADMIN_PASSWORD_FILE?'],
    ['RKV_AUTH', 'RKV_ADMIN_PASSWORD_FILE'],
    ['RKV_TLS_CERT', 'RKV_TLS_CERT_FILE'],
    ['RKV_SSL_ENABLED', 'RKV_TLS_CERT_FILE'],
    ['RKV_TLS_CLIENTAUTH', 'did you mean RKV_TLS_CLIENT_AUTH?'],
    ['RKV_BOOSTRAP', 'did you mean RKV_BOOTSTRAP?'],
    ['RKV_PEERS', 'RKV_BOOTSTRAP'],
    ['RKV_DATADIR', 'did you mean RKV_DATA_DIR?'],
    ['rkv_admin_password_file', 'did you mean RKV_ADMIN_PASSWORD_FILE?'],
    ['RKV_CONFIG', '--config'],
  ])('rejects %s instead of ignoring it', async (name, hint) => {
    await expect(loadOptions({ env: { [name]: 's3cret' } })).rejects.toMatchObject({
      code: 'USAGE',
      message: `${name} is not a setting of rkv; correct or unset it`,
      details: { hint: expect.stringContaining(hint) },
    });
  });

  it('accepts the variables of clients, of Kubernetes services and of scripts', async () => {
    const client =
      `CACERT CLIENT_CERT CLIENT_KEY CLUSTER DEBUG ENDPOINTS EVENT_KEY FENCING_TOKEN HOME
      FROM_PASSWORD HTTP_URL LOCK_KEY PASSWORD PASSWORD_FILE SERVER_NAME TLS USER`.split(/\s+/);
    const scripts = ['VERSION', 'IMAGE', 'URL', 'HOST', 'SEED', 'LIMITS_SEED', 'TEST_RUNS'];
    const links = ['', 'NODES_', 'TLS_', 'AUTH_', 'PEER_'].flatMap((service) =>
      ['SERVICE_HOST', 'SERVICE_PORT', 'SERVICE_PORT_GRPC', 'PORT', 'PORT_7410_TCP_ADDR'].map(
        (suffix) => service + suffix,
      ),
    );
    const names = [...client, ...scripts, ...links];
    const env = Object.fromEntries(names.map((name) => [`RKV_${name}`, 'tcp://10.0.0.1:7410']));
    expect((await loadOptions({ env })).options).toEqual(defaultOptions());
  });

  it.each([
    'adminPasswordFile',
    'dataDir',
    'tlsCertFile',
    'tlsClientAuth',
    'tlsPeerNames',
    'nodeId',
    'clusterId',
    'holdClusterVersion',
  ])('rejects an empty %s from every source', async (name) => {
    for (const empty of ['', ' ']) {
      await usageMessage(loadOptions({ env: { [envVarName(name)]: empty } }));
      await usageMessage(loadOptions({ flags: { [name]: empty } }));
    }
    for (const empty of ['', "''", '[]'])
      await usageMessage(loadOptions({ file: await writeConfig(`${name}: ${empty}\n`) }));
  });

  it('names a missing file', async () => {
    expect(await usageMessage(loadOptions({ file: '' }))).toContain('--config is empty');
    const path = join(dir, 'none.yaml');
    expect(await usageMessage(loadOptions({ file: path }))).toContain(
      `cannot read ${path}: ENOENT`,
    );
  });

  it('rejects inconsistent options and gives the reason', async () => {
    const message = await usageMessage(loadOptions({ flags: { requestTimeoutMs: 1500 } }));
    expect(message).toBe(
      'invalid configuration: expected 2 elections <= requestTimeoutMs (a request should survive one leader change)',
    );
  });

  it('allows a non-loopback listener with both TLS and authentication', async () => {
    const tls = { tlsCertFile: 'node.crt', tlsKeyFile: 'node.key', tlsCaFile: 'ca.crt' };
    const load = (flags: object) => loadOptions({ flags: { listenRedis: '0.0.0.0:1', ...flags } });
    expect(await usageMessage(load(tls))).toContain('needs authentication');
    expect(await usageMessage(load({ adminPasswordFile: 'file' }))).toContain('needs TLS');
    await load({ ...tls, adminPasswordFile: 'file' });
    await load({ ...tls, tlsClientAuth: true });
  });

  it.each([{ tlsCertFile: 'a' }, { tlsCaFile: 'a' }, { tlsClientAuth: true }])(
    'rejects the incomplete TLS configuration %j',
    async (flags) => {
      expect(await usageMessage(loadOptions({ flags }))).toMatch(/TLS also needs .*--tls-key-file/);
    },
  );

  it('rejects a non-loopback listener without insecureListen', async () => {
    const flags = { listenGrpc: '0.0.0.0:7410' };
    expect(await usageMessage(loadOptions({ flags }))).toContain('listenGrpc 0.0.0.0:7410');
    const advertised = { advertiseGrpc: 'db1:7410', insecureListen: true };
    const { options } = await loadOptions({ flags: { ...flags, ...advertised } });
    expect(options.listenGrpc).toBe('0.0.0.0:7410');
  });

  it.each([
    [{ listenPeer: '0.0.0.0:7413' }, 'listenPeer 0.0.0.0:7413'],
    [{ listenGrpc: '[::]:7410' }, 'listenGrpc [::]:7410'],
    [{ listenPeer: '10.0.0.1:7413', advertisePeer: '0.0.0.0:7413' }, 'advertisePeer 0.0.0.0:7413'],
  ])('rejects advertising a wildcard address: %j', async (flags, advertised) => {
    const message = await usageMessage(loadOptions({ flags: { ...flags, insecureListen: true } }));
    expect(message).toBe(
      `${advertised} is a wildcard address, which clients and peers cannot connect to`,
    );
  });

  it('allows wildcard addresses for the Redis listeners', async () => {
    const flags = { listenRedis: '0.0.0.0:7411', listenRedisCluster: '0.0.0.0:7414' };
    const { options } = await loadOptions({ flags: { ...flags, insecureListen: true } });
    expect(options).toMatchObject(flags);
  });
});

describe('options of an embedded node', () => {
  it('use the defaults for missing and undefined values', () => {
    const overrides = { shards: 8, nodeId: undefined, dataDir: undefined, electionMs: '2s' };
    const dataDir = resolve('data');
    expect(resolveEmbeddedOptions(overrides)).toEqual(
      defaultOptions({ shards: 8, electionMs: 2000, heartbeatMs: 200, dataDir }),
    );
  });

  it.each([
    [{ shards: 0 }, "startNode: shards must be an integer from 1 to 256, or auto, not '0'"],
    [{ shards: 3.5 }, "startNode: shards must be an integer from 1 to 256, or auto, not '3.5'"],
    [{ shards: null }, "startNode: shards must be an integer from 1 to 256, or auto, not 'null'"],
    [
      { electionMs: -5 },
      "startNode: electionMs must be a duration from 250ms to 60000ms, not '-5'",
    ],
    [{ shard: 4 }, "startNode: unknown option 'shard'; did you mean 'shards'?"],
    [{ frobnicate: 4 }, "startNode: unknown option 'frobnicate'"],
    [{ dataDir: new URL('file:///d') }, 'startNode: dataDir takes one value, not a list or map'],
    [{ requestTimeoutMs: 1500 }, 'invalid configuration: expected 2 elections <= requestTimeoutMs'],
    [{ listenGrpc: '0.0.0.0:7410' }, 'listenGrpc 0.0.0.0:7410 is not loopback'],
    [{ requirepass: 'secret' }, "unknown option 'requirepass'"],
  ])('are validated like flags: %j', async (overrides, message) => {
    const checked = Promise.resolve().then(() => resolveEmbeddedOptions(overrides));
    expect(await usageMessage(checked)).toContain(message);
  });
});

it.each([
  ['scrubBytesPerSecond', 100_000],
  ['slowlogMaxLength', 7],
  ['latencyThresholdMs', 7],
  ['aclLogMaxLength', 7],
  ['trackingMaxKeys', 7],
] as const)('hides %s, but accepts it from every source', async (name, value) => {
  const expected = defaultOptions({ [name]: value });
  const flags: Interfaces.FlagInput = optionFlags(OPTION_NAMES);
  expect(flags[flagName(name)]?.hidden).toBe(true);
  const parsed = await Parser.parse(toFlags(expected), { flags });
  for (const source of [
    { flags: optionsFromFlags(parsed.flags) },
    { env: { [envVarName(name)]: `${value}` } },
    { file: await writeConfig(`${name}: ${value}\n`) },
  ])
    expect((await loadOptions(source)).options).toEqual({
      ...expected,
      dataDir: expect.any(String),
    });
  expect(resolveEmbeddedOptions({ [name]: value })[name]).toBe(value);
});

describe('option specs', () => {
  it('derive unique flag and environment variable names', () => {
    expect(flagName('listenRedisCluster')).toBe('listen-redis-cluster');
    expect(envVarName('listenRedisCluster')).toBe('RKV_LISTEN_REDIS_CLUSTER');
    expect(new Set(OPTION_NAMES.map(envVarName)).size).toBe(OPTION_NAMES.length);
  });

  it('have defaults inside their own bounds', () => {
    for (const name of OPTION_NAMES) {
      const spec = optionSpec(name);
      if (spec.type === 'int' && spec.default !== 'auto') {
        expect(spec.default, name).toBeGreaterThanOrEqual(spec.min);
        expect(spec.default, name).toBeLessThanOrEqual(spec.max);
      }
      if (spec.type === 'enum') expect(spec.values, name).toContain(spec.default);
      expect(spec.help, name).toMatch(/\.$/);
    }
  });

  it('round-trip through command-line flags', async () => {
    const options = defaultOptions({
      shards: 7,
      holdClusterVersion: true,
      clusterId: 'abc',
      balanceMs: 0,
    });
    const flags: Record<string, string | boolean> = {};
    for (const text of toFlags(options)) {
      const [name, value] = text.split('=');
      flags[OPTION_NAMES.find((option) => `--${flagName(option)}` === name) ?? ''] = value ?? true;
    }
    expect((await loadOptions({ flags })).options).toEqual(options);
  });

  // node.json stores these, and an older release compares them with its own after a rollback.
  it('fix only the formats and the initial shard count', () => {
    const formats = { slots: 16_384, buckets: 256, keyFormat: 1 };
    expect(immutableOptions(defaultOptions())).toEqual({ ...formats, shards: 'auto' });
  });
});

it('advertises the host for enabled listeners that have no address of their own', () => {
  const options = { listenGrpc: '127.0.0.1:9000', listenHttp: 'off', advertiseRedis: 'lb:6379' };
  expect(resolveEmbeddedOptions({ ...options, advertiseHost: 'db1' })).toMatchObject({
    advertiseGrpc: 'db1:9000',
    advertiseRedis: 'lb:6379',
    advertiseHttp: null,
    advertisePeer: 'db1:7413',
    advertiseRedisCluster: 'db1:7414',
    advertiseSentinel: 'db1:7415',
  });
  expect(resolveEmbeddedOptions({ advertiseHost: 'fd00::1' }).advertisePeer).toBe('[fd00::1]:7413');
});

it('rejects addresses that cannot be dialed', () => {
  expect(() => resolveEmbeddedOptions({ advertiseHost: 'db1:7410' })).toThrow('without a port');
  expect(() => resolveEmbeddedOptions({ advertiseHost: '0.0.0.0' })).toThrow('wildcard');
  expect(() => resolveEmbeddedOptions({ advertiseHost: 'db1', listenPeer: '127.0.0.1:0' })).toThrow(
    'fixed port',
  );
});
