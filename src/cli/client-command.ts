/**
 * Base class of commands that connect to a cluster. The client and gRPC are loaded lazily, in
 * `withClient`, to keep startup fast.
 */
import { Args, type Command, Flags, type Interfaces } from '@oclif/core';
import { readPem } from '../api/tls.js';
import { requireIntactPassword } from '../api/users.js';
import type { Client } from '../client/client.js';
import type { ConnectOptions, TlsOptions } from '../client/types.js';
import { type ErrorCode, RkvError } from '../common/errors.js';
import { readPasswordFile } from '../config/password-file.js';
import { parseDurationFlag } from '../config/units.js';
import {
  type EndpointFlags,
  explicitEndpoints,
  localSecurity,
  resolveEndpoints,
} from '../launcher/endpoints.js';
import { BaseCommand } from './base-command.js';

/** Parses a duration such as `5s` or `200ms` into milliseconds. A bare number means seconds. */
function parseDuration(name: string, text: string, allowZero = false): number {
  const ms = parseDurationFlag(name, text, 's');
  if (ms >= 1 || (allowZero && ms === 0)) return ms;
  throw new RkvError('USAGE', `${name}: the duration must be at least 1ms, got '${text}'`);
}

export const durationFlag = Flags.custom<number, { readonly allowZero?: boolean }>({
  helpValue: '<time>',
  parse: async (text, _context, options) =>
    parseDuration(`--${options.name}`, text, options.allowZero === true),
});

export const durationArg = Args.custom<number>({
  parse: async (text, _context, options) => parseDuration(options.name ?? 'time', text),
});

/** A shard, node or job ID. Pass `min: 0` to accept the metadata group. */
export const idArg = Args.custom<number, { readonly min?: number }>({
  parse: async (text, _context, { name, min = 1 }) => {
    const number = /^\d+$/.test(text) ? Number(text) : Number.NaN;
    if (Number.isSafeInteger(number) && number >= min) return number;
    throw new RkvError('USAGE', `${name}: '${text}' must be an integer of at least ${min}`);
  },
});

/** Must equal the client library's default timeout. */
const DEFAULT_TIMEOUT_MS = 5000;

/** How commands log in. There is no `--password`, because process arguments are not private. */
export const loginFlags = {
  user: Flags.string({
    description: 'User to log in as; admin if only a password is given [env: RKV_USER]',
    helpGroup: 'CLUSTER',
  }),
  'password-file': Flags.string({
    description: 'File with the password [env: RKV_PASSWORD_FILE, or the password in RKV_PASSWORD]',
    helpValue: '<file>',
    helpGroup: 'CLUSTER',
  }),
};

type LoginFlags = { readonly [Name in keyof typeof loginFlags]?: string | undefined };

/** Returns only the fields that were given, so that they can override a local cluster's. */
export async function credentialsFromFlags(
  flags: LoginFlags,
): Promise<Pick<ConnectOptions, 'user' | 'password'>> {
  const { RKV_USER, RKV_PASSWORD, RKV_PASSWORD_FILE } = process.env;
  const user = flags.user ?? RKV_USER;
  const file = flags['password-file'] ?? (RKV_PASSWORD ? undefined : RKV_PASSWORD_FILE);
  if (flags['password-file'] === '') throw new RkvError('USAGE', '--password-file is empty');
  const password = file
    ? await readPasswordFile(file)
    : requireIntactPassword(RKV_PASSWORD ?? '', 'RKV_PASSWORD');
  return { ...(user && { user }), ...(password && { password }) };
}

const fileFlag = (description: string, env: string) =>
  Flags.string({ description, env, helpValue: 'FILE', helpGroup: 'TLS' });

const tlsFlags = {
  tls: Flags.boolean({
    description: "Use TLS with Node.js's default CAs. Implied by the other TLS flags.",
    env: 'RKV_TLS',
    helpGroup: 'TLS',
  }),
  cacert: fileFlag('CA certificate that verifies the nodes', 'RKV_CACERT'),
  'client-cert': fileFlag('Client certificate, if the nodes require one', 'RKV_CLIENT_CERT'),
  'client-key': fileFlag('Private key of the client certificate', 'RKV_CLIENT_KEY'),
  'server-name': Flags.string({
    description: "Name to expect in the nodes' certificates instead of their hosts",
    env: 'RKV_SERVER_NAME',
    helpGroup: 'TLS',
  }),
};

type TlsFlags = Partial<Interfaces.InferredFlags<typeof tlsFlags>>;

/** Reads the files that the flags name. Returns undefined for plaintext. Rejects with `USAGE`. */
async function tlsFromFlags(
  flags: TlsFlags,
  defaults: TlsOptions | undefined,
): Promise<TlsOptions | undefined> {
  const { cacert, 'client-cert': cert, 'client-key': key, 'server-name': serverName } = flags;
  if (!(flags.tls || cacert || cert || key || serverName)) {
    // An unset variable in a script must not send the password in plaintext.
    const empty = Object.entries(tlsFlags).find(
      ([name, { env = '' }]) => (flags[name as keyof TlsFlags] ?? process.env[env]) === '',
    );
    if (defaults !== undefined || empty === undefined) return defaults;
    throw new RkvError(
      'USAGE',
      `--${empty[0]} or ${empty[1].env} is empty; give it a value, or remove it`,
    );
  }
  return {
    ...defaults,
    ...(cacert && { ca: await readPem(cacert, '--cacert') }),
    ...(cert && { cert: await readPem(cert, '--client-cert') }),
    ...(key && { key: await readPem(key, '--client-key') }),
    ...(serverName && { serverName }),
  };
}

/** The flags that select a cluster and log in to it. None of them holds a secret. */
const CONNECTION_FLAGS = ['endpoints', 'cluster', ...Object.keys({ ...loginFlags, ...tlsFlags })];
/** The start of a suggested command that acts on a cluster's nodes, jobs or balancer. */
const ADMIN_COMMAND = /rkv (?:(?:node|job) [a-z]+ (?:\d+|ID)|balance resume)/g;

const shellWord = (text: string): string =>
  /^[\w.,:/@=-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

export abstract class ClientCommand<T extends typeof Command> extends BaseCommand<T> {
  static override baseFlags = {
    ...BaseCommand.baseFlags,
    endpoints: Flags.string({
      description:
        'Comma-separated gRPC addresses (host:port) of one or more nodes [env: RKV_ENDPOINTS]',
      helpGroup: 'CLUSTER',
    }),
    cluster: Flags.string({
      description: 'Name of a local cluster [env: RKV_CLUSTER]',
      aliases: ['name'],
      helpGroup: 'CLUSTER',
    }),
    timeout: durationFlag({
      description: 'Request timeout',
      default: DEFAULT_TIMEOUT_MS,
      defaultHelp: async () => '5s',
      helpGroup: 'CLUSTER',
    }),
    ...loginFlags,
    ...tlsFlags,
  };

  protected get timeoutMs(): number {
    return (this.flags as { readonly timeout: number }).timeout;
  }

  /**
   * Adds this command's connection flags to the commands that `advice` suggests. Without them,
   * `rkv node remove 2` would remove a node of the default cluster.
   *
   * @param commands - A global pattern. The flags follow each of its matches.
   */
  protected forThisCluster(advice: string, commands: RegExp = ADMIN_COMMAND): string {
    // There are no flags after a parse error.
    const given = Object.entries(this.flags ?? {}).filter(
      ([name, value]) => CONNECTION_FLAGS.includes(name) && value,
    );
    const flags = given.map(([name, value]) =>
      value === true ? `--${name}` : `--${name} ${shellWord(String(value))}`,
    );
    // The launcher's hints already name their cluster.
    if (advice.includes('--cluster')) return advice;
    return advice.replace(commands, (command) => [command, ...flags].join(' '));
  }

  protected override note(message: string): void {
    super.note(this.forThisCluster(message));
  }

  override warn(message: string, code?: ErrorCode | null): string {
    return super.warn(this.forThisCluster(message), code);
  }

  protected override catch(error: Error): Promise<void> {
    if (!(error instanceof RkvError) || error.details.hint === undefined) return super.catch(error);
    const hint = this.forThisCluster(error.details.hint);
    return super.catch(new RkvError(error.code, error.message, { ...error.details, hint }));
  }

  /** Resolves the gRPC endpoints from the flags and the environment. */
  protected endpoints(): Promise<string[]> {
    return resolveEndpoints(this.flags as EndpointFlags);
  }

  /** Whether the command keeps running while no node can be reached. Others fail with that error. */
  protected readonly outlastsOutages: boolean = false;

  #warnOfOutage({ code, message }: RkvError): void {
    if (this.outlastsOutages) this.warn(message, code);
  }

  /** Override to pass additional options to `connect`. */
  protected connectOptions(): Partial<ConnectOptions> {
    return {};
  }

  protected async withClient<R>(use: (client: Client) => Promise<R>): Promise<R> {
    const [{ connect }, endpoints] = await Promise.all([
      import('../client/connect.js'),
      this.endpoints(),
    ]);
    const local = await localSecurity(endpoints, this.flags as EndpointFlags);
    // Only a client without a timeout of its own waits for long commands.
    const hasTimeout = !this.isDefault('timeout') || this.timeoutMs !== DEFAULT_TIMEOUT_MS;
    const client = await connect({
      endpoints,
      ...local,
      tls: await tlsFromFlags(this.flags as TlsFlags, local.tls),
      ...(await credentialsFromFlags(this.flags as LoginFlags)),
      ...(hasTimeout && { timeoutMs: this.timeoutMs }),
      onUnreachable: (error) => this.#warnOfOutage(error),
      // Tools such as the importer act on what they read, so only the data commands rely on leases.
      read: { kind: 'linearizable' },
      ...this.connectOptions(),
    }).catch((thrown) => this.#rethrowConnectError(thrown));
    try {
      return await use(client);
    } finally {
      await client.close();
    }
  }

  /**
   * Replaces the default "rkv cluster up" hint, which does not help if the endpoints were explicit.
   */
  #rethrowConnectError(thrown: unknown): never {
    const explicit = explicitEndpoints(this.flags as EndpointFlags);
    if (explicit === null || !(thrown instanceof RkvError) || thrown.code !== 'UNREACHABLE') {
      throw thrown;
    }
    const hint = `check the addresses in ${explicit.source}, or add other nodes`;
    throw new RkvError(thrown.code, thrown.message, { ...thrown.details, hint });
  }
}
