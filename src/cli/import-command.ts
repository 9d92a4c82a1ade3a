/** What `rkv import` and the `rkv migrate` commands share: the source server and skipped keys. */
import { type Command, Flags, type Interfaces } from '@oclif/core';
import { MAX_USER_DATABASE } from '../api/limits.js';
import { readPem } from '../api/tls.js';
import { requireIntactPassword } from '../api/users.js';
import { RkvError } from '../common/errors.js';
import { readPasswordFile } from '../config/password-file.js';
import type { RedisOptions } from '../tools/migrate/redis-source.js';
import { ClientCommand, durationFlag } from './client-command.js';
import { printJsonToStderr, printToStderr } from './output.js';
import { transferTimeoutFlag } from './transfer.js';

const from = {
  description: 'Redis server or Cluster node: redis[s]://[user@]host[:port][/database]',
  helpValue: 'URL',
  helpGroup: 'SOURCE',
};

/** The flags that name a Redis server and log in to it. */
export const sourceFlags = {
  from: Flags.string(from),
  'from-password-file': Flags.string({
    description: 'File with the Redis password. Alternatively, set RKV_FROM_PASSWORD.',
    helpValue: 'FILE',
    helpGroup: 'SOURCE',
    dependsOn: ['from'],
  }),
  'from-cacert': Flags.string({
    description: 'CA certificate that verifies a rediss:// server',
    helpValue: 'FILE',
    helpGroup: 'SOURCE',
    dependsOn: ['from'],
  }),
  'from-sentinel': Flags.string({
    description:
      'Ask the Sentinel at --from for this master. Its own password is RKV_FROM_SENTINEL_PASSWORD.',
    helpValue: 'NAME',
    helpGroup: 'SOURCE',
    dependsOn: ['from'],
  }),
};

export const databaseFlag = Flags.integer({
  description: "rkv's database for the source's keys, instead of their original one",
  helpValue: 'N',
  min: 0,
  max: MAX_USER_DATABASE,
});

/** Every step of a migration must name the source, and renumber its database, in the same way. */
export const migrationFlags = {
  ...sourceFlags,
  from: Flags.string({ ...from, required: true }),
  database: databaseFlag,
};

export const skipUnsupportedFlag = Flags.boolean({
  description: 'Skip keys of Redis modules and keys over a size limit, and list them on stderr',
});

export const waitTimeoutFlag = durationFlag({
  description: 'How long to wait for rkv to catch up with Redis',
  default: 30_000,
  defaultHelp: async () => '30s',
});

type SharedFlags = Interfaces.InferredFlags<typeof sourceFlags> & {
  readonly database?: number;
  readonly 'skip-unsupported'?: boolean;
};

/** Base class of the commands that have `sourceFlags`. */
export abstract class ImportCommand<T extends typeof Command> extends ClientCommand<T> {
  static override baseFlags = { ...ClientCommand.baseFlags, timeout: transferTimeoutFlag };

  protected override readonly outlastsOutages = true;

  /** How many keys `reportSkipped` has listed. */
  protected skipped = 0;

  get #flags(): SharedFlags {
    return this.flags as SharedFlags;
  }

  protected readonly failUnlessSkipping = ({ code, message }: RkvError): void => {
    if (!this.#flags['skip-unsupported'])
      throw new RkvError(code, message, { hint: '--skip-unsupported to import the other keys' });
  };

  protected readonly reportSkipped = (error: RkvError): void => {
    this.skipped++;
    if (this.structured) printJsonToStderr({ skipped: error.message });
    else printToStderr(`skipped ${error.message}`);
  };

  protected async redisOptions(from: string): Promise<RedisOptions> {
    const { parseRedisUrl } = await import('../tools/migrate/redis-source.js');
    const { 'from-cacert': caFile, 'from-sentinel': masterName, database } = this.#flags;
    const url = parseRedisUrl(from);
    if (caFile !== undefined && !url.usesTls)
      this.usageError('--from-cacert requires a rediss:// URL');
    if (database !== undefined && url.database === null)
      this.usageError('--database requires a source database in the URL, as in redis://host/0');
    if (url.password !== '') {
      // This overwrites the arguments that `ps` shows. Those of a parent process are out of reach.
      process.title = `rkv ${this.id?.replaceAll(':', ' ')}`;
      this.warn(
        'a parent process such as npx or sudo shows the password in --from to other users; prefer RKV_FROM_PASSWORD',
      );
    }
    const password = requireIntactPassword(
      process.env.RKV_FROM_SENTINEL_PASSWORD ?? '',
      'RKV_FROM_SENTINEL_PASSWORD',
    );
    return {
      ...url,
      password:
        requireIntactPassword(url.password, 'the password in --from') ||
        (await this.#sourcePassword()),
      ca: caFile && (await readPem(caFile, '--from-cacert')),
      caFile,
      timeoutMs: this.timeoutMs,
      sentinel: masterName === undefined ? undefined : { masterName, password },
    };
  }

  async #sourcePassword(): Promise<string> {
    const path = this.#flags['from-password-file'];
    if (path !== undefined) return readPasswordFile(path);
    return requireIntactPassword(process.env.RKV_FROM_PASSWORD ?? '', 'RKV_FROM_PASSWORD');
  }
}
