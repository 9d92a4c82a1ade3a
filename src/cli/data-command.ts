/** Base class of the key-value commands: argument decoding, read modes and values from stdin. */

import { type Command, Flags, type Interfaces } from '@oclif/core';
import { MAX_VALUE_BYTES } from '../api/limits.js';
import type { ConnectOptions } from '../client/types.js';
import { RkvError } from '../common/errors.js';
import { readBytes, STDIN } from '../common/user-file.js';
import { parseBytesArg } from './bytes.js';
import { ClientCommand, durationFlag } from './client-command.js';

const READ_MODES = ['linearizable', 'follower', 'lease', 'stale'] as const;

export const dataFlags = {
  read: Flags.option({
    options: READ_MODES,
    description:
      'Read consistency mode. lease asks a quorum unless leaderLeases is on [default: lease]',
    helpGroup: 'DATA',
  })(),
  'max-staleness': durationFlag({
    description: 'Maximum age of the data returned by --read stale',
    helpGroup: 'DATA',
  }),
  hex: Flags.boolean({ description: 'Read and print keys and values as hex', helpGroup: 'DATA' }),
  'allow-empty-key': Flags.boolean({
    description: 'Accept an empty key (rejected by default to catch unset shell variables)',
    helpGroup: 'DATA',
  }),
};

type DataFlags = Partial<Interfaces.InferredFlags<typeof dataFlags>>;

/** Decodes a key. An empty key is rejected by default: it is usually an unset shell variable. */
export function parseKeyArg(arg: string, flags: DataFlags): Buffer {
  if (arg !== '' || flags['allow-empty-key']) return parseBytesArg(arg, flags.hex === true, 'key');
  throw new RkvError('USAGE', 'the key is empty: is a variable unset?', {
    hint: '--allow-empty-key if this is intended',
  });
}

export abstract class DataCommand<T extends typeof Command> extends ClientCommand<T> {
  static override baseFlags = { ...ClientCommand.baseFlags, ...dataFlags };

  get #dataFlags(): DataFlags {
    return this.flags as DataFlags;
  }

  protected get hex(): boolean {
    return this.#dataFlags.hex === true;
  }

  protected override connectOptions(): Partial<ConnectOptions> {
    const { read, 'max-staleness': maxStalenessMs } = this.#dataFlags;
    if (read === 'stale') {
      if (maxStalenessMs === undefined) this.usageError('--read stale requires --max-staleness');
      return { read: { kind: 'stale', maxStalenessMs } };
    }
    if (maxStalenessMs !== undefined) this.usageError('--max-staleness requires --read stale');
    return { read: { kind: read ?? 'lease' } };
  }

  protected key(arg: string): Buffer {
    return parseKeyArg(arg, this.#dataFlags);
  }

  protected value(arg: string): Buffer {
    return parseBytesArg(arg, this.hex, 'value');
  }

  /** Decodes a value. `-` reads raw bytes from stdin, regardless of --hex. */
  protected async valueOrStdin(arg: string): Promise<Buffer> {
    return arg === '-'
      ? readBytes(STDIN, { of: 'a value', maxBytes: MAX_VALUE_BYTES })
      : this.value(arg);
  }
}
