/** Parses and validates option values, one by one and against each other. */

import { RkvError } from '../api/errors.js';
import { parseEventFlags } from '../api/keyspace-events.js';
import { isLoopback, isWildcard, parseAddress, splitAddress } from '../common/address.js';
import { minMemoryBytes } from './memory.js';
import { flagName, type IntSpec, LISTENERS, OFF, type OptionValue } from './option-spec.js';
import type { Options } from './options.js';
import { type OptionName, optionSpec } from './specs.js';
import { formatByteSize, MIB, parseBytes, parseMs } from './units.js';

/**
 * Parses a raw value or throws `USAGE`.
 *
 * @param source - Prefix for error messages: 'server.yaml:3', 'RKV_SHARDS' or '--shards'.
 */
export function parseOption(name: OptionName, raw: OptionValue, source: string): OptionValue {
  const spec = optionSpec(name);
  const fail = (expected: string): never => {
    throw new RkvError('USAGE', `${source}: ${name} must be ${expected}, not '${String(raw)}'`);
  };
  switch (spec.type) {
    case 'int':
      if (raw === 'auto' && spec.default === 'auto') return raw;
      return parseInteger(spec, raw) ?? fail(describeRange(spec));
    case 'bool':
      if (raw === true || raw === 'true' || raw === '1') return true;
      if (raw === false || raw === 'false' || raw === '0') return false;
      return fail('true or false');
    case 'enum':
      return typeof raw === 'string' && spec.values.includes(raw)
        ? raw
        : fail(`one of ${spec.values.join(', ')}`);
    case 'text':
    case 'path':
      if (raw === null && spec.default === null) return null;
      if (name === 'notifyKeyspaceEvents' && parseEventFlags(String(raw)) === null)
        return fail('a combination of the letters KEAg$lshzxetdmn');
      return raw !== null && String(raw) !== '' ? String(raw) : fail('a non-empty string');
    case 'address':
      if (raw === null && spec.default === null) return null;
      // YAML 1.1 parses a bare `off` as false.
      if ((raw === OFF || raw === false) && spec.mayBeOff) return OFF;
      if (typeof raw === 'string' && isAddress(raw)) return raw;
      return fail(`an address like 127.0.0.1:7410${spec.mayBeOff === true ? ', or off' : ''}`);
  }
}

function parseInteger(spec: IntSpec, raw: OptionValue): number | null {
  let value: number | null = null;
  if (typeof raw === 'number') value = raw;
  else if (typeof raw === 'string') {
    if (spec.unit === 'ms') value = parseMs(raw);
    else if (spec.unit === 'bytes' || spec.unit === 'bytes/s') {
      value = parseBytes(raw.replace(/\/s$/, ''));
    } else if (/^-?\d+$/.test(raw.trim())) value = Number(raw);
  }
  if (value === null || !Number.isSafeInteger(value)) return null;
  if (value === 0 && spec.zeroDisables) return 0;
  return value >= spec.min && value <= spec.max ? value : null;
}

/** Returns, for example, 'an integer from 1 to 256' or 'a size from 64 KiB to 1 GiB'. */
export function describeRange(spec: IntSpec): string {
  const orZero = spec.zeroDisables ? ', or 0' : '';
  switch (spec.unit) {
    case 'bytes':
    case 'bytes/s':
      return `a size from ${formatByteSize(spec.min)} to ${formatByteSize(spec.max)}${orZero}`;
    case 'ms':
      return `a duration from ${spec.min}ms to ${spec.max}ms${orZero}`;
    case 'count':
      return `an integer from ${spec.min} to ${spec.max}${spec.default === 'auto' ? ', or auto' : ''}`;
  }
}

/** host:port with a port from 0 to 65,535; IPv6 in brackets. */
export function isAddress(text: string): boolean {
  return parseAddress(text) !== null;
}

/** Each constraint's `reason` says why it is needed, and is shown when it is violated. */
export function evaluateConstraints(options: Options) {
  return [
    {
      name: 'replicas is odd',
      holds: options.replicas % 2 === 1,
      reason: 'an even count adds a replica without adding fault tolerance',
    },
    {
      name: `electionMs is a multiple of ${options.tickMs}`,
      holds: options.electionMs % options.tickMs === 0,
      reason: `the Raft core counts in ticks of ${options.tickMs} ms`,
    },
    {
      name: '2 elections <= requestTimeoutMs',
      holds: 2 * options.electionMs <= options.requestTimeoutMs,
      reason: 'a request should survive one leader change',
    },
    {
      name: 'writeStallBytes <= logBytesPerGroup',
      holds: options.writeStallBytes <= options.logBytesPerGroup,
      reason:
        'unflushed entries must fit in the retained log, or followers would be treated as slow',
    },
    {
      name: 'runtime + write buffers + smallest caches <= memory',
      holds: options.memory === 0 || minMemoryBytes(options) <= options.memory,
      reason: `--memory must be at least ${Math.ceil(minMemoryBytes(options) / MIB)}MiB`,
    },
  ];
}

/** Throws `USAGE` for the first violated constraint, unless `previous` violated it too. */
export function validateConstraints(options: Options, previous?: Options): void {
  const before = previous && evaluateConstraints(previous);
  const violated = evaluateConstraints(options).find(
    ({ holds }, i) => !holds && before?.[i]?.holds !== false,
  );
  if (violated === undefined) return;
  throw new RkvError(
    'USAGE',
    `invalid configuration: expected ${violated.name} (${violated.reason})`,
  );
}

/**
 * Throws `USAGE` if TLS is partly configured, or if a listener binds a non-loopback address without
 * either `insecureListen` or both TLS and authentication.
 */
export function validateListenAddresses(options: Options): void {
  validateTlsOptions(options);
  const exposed = options.insecureListen ? null : findExposedListener(options);
  if (exposed === null) return;
  const missing = [];
  if (options.tlsCertFile === null) missing.push('TLS (--tls-cert-file)');
  if (options.adminPasswordFile === null && !options.tlsClientAuth) {
    missing.push('authentication (--admin-password-file)');
  }
  if (missing.length === 0) return;
  throw new RkvError('USAGE', `${exposed} is not loopback, so it needs ${missing.join(' and ')}`, {
    hint: '--insecure-listen if the network is trusted',
  });
}

function validateTlsOptions(options: Options): void {
  const files = ['tlsCertFile', 'tlsKeyFile', 'tlsCaFile'] as const;
  const missing = files.filter((name) => options[name] === null);
  if (missing.length === 0 || (missing.length === files.length && !options.tlsClientAuth)) return;
  const flags = missing.map((name) => `--${flagName(name)}`);
  throw new RkvError('USAGE', `TLS also needs ${flags.join(' and ')}`);
}

/**
 * Throws `USAGE` if a wildcard address (0.0.0.0) would be advertised, which makes peers dial
 * themselves. Redis listeners are exempt: they advertise the host that the client connected to.
 */
export function validateAdvertisedAddresses(options: Options): void {
  const listeners = [
    ['listenGrpc', 'advertiseGrpc'],
    ['listenPeer', 'advertisePeer'],
  ] as const;
  for (const [listen, advertise] of listeners) {
    const name = options[advertise] === null ? listen : advertise;
    const advertised = String(options[name]);
    if (!isWildcard(splitAddress(advertised).host)) continue;
    throw new RkvError(
      'USAGE',
      `${name} ${advertised} is a wildcard address, which clients and peers cannot connect to`,
      {
        hint: `--${flagName(advertise)} host:port with a reachable address, or --advertise-host`,
      },
    );
  }
}

/** Throws `USAGE` if the test-only `flag` is combined with a non-loopback listener. */
export function requireLoopback(options: Options, flag: string): void {
  const exposed = findExposedListener(options);
  if (exposed === null) return;
  throw new RkvError('USAGE', `${flag} requires loopback listeners, but found ${exposed}`);
}

/** Returns the option name and address of the first non-loopback listener, or null. */
function findExposedListener(options: Options): string | null {
  for (const name of LISTENERS) {
    const address = options[`listen${name}`];
    if (address !== OFF && !isLoopback(address)) return `listen${name} ${address}`;
  }
  return null;
}
