/**
 * Validates options against each other, and the addresses that a node listens on and advertises.
 */

import { isLoopback, isWildcard, splitAddress } from '../common/address.js';
import { RkvError } from '../common/errors.js';
import { minMemoryBytes } from './memory.js';
import { flagName, LISTENERS, OFF } from './option-spec.js';
import type { Options } from './options.js';
import { MIB } from './units.js';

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
