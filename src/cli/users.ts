/** Flags and output shared by the `rkv user` commands. */
import { Args, Flags, type Interfaces } from '@oclif/core';
import type { Grants, User } from '../api/users.js';
import { requireIntactPassword } from '../api/users.js';
import { RkvError } from '../common/errors.js';
import { fileOrStdin } from '../common/user-file.js';
import { readPasswordFile, requirePasswordLength } from '../config/password-file.js';
import { canPrompt, prompt } from './prompt.js';
import { table } from './table.js';

export const userArgs = { name: Args.string({ description: 'User name', required: true }) };

const patterns = (description: string) =>
  Flags.string({
    description: `${description}; repeatable`,
    helpValue: '<glob>',
    multiple: true,
    multipleNonGreedy: true,
  });

export const grantFlags = {
  rights: Flags.string({
    description:
      'Comma-separated presets (read, write, admin, backup) and Redis ACL rules (+get, -@dangerous), in order',
    helpValue: '<rights>',
    multiple: true,
    multipleNonGreedy: true,
    delimiter: ',',
  }),
  keys: patterns('Keys that may be read and written'),
  'read-keys': patterns('Further keys that may only be read'),
  channels: patterns('Pub/sub channels'),
};

export const newPasswordFlag = {
  'new-password-file': Flags.string({
    description: "File with the user's new password, or - for stdin. Default: ask.",
    helpValue: '<file>',
  }),
};

/** Returns the grants that the flags set. An empty pattern stands for none. */
export function grantsFromFlags(
  flags: Partial<Pick<Interfaces.InferredFlags<typeof grantFlags>, keyof typeof grantFlags>>,
): Partial<Grants> {
  const { rights, keys, 'read-keys': readOnly, channels } = flags;
  const union = (...lists: (string[] | undefined)[]) =>
    [...new Set(lists.flatMap((list) => list ?? []))].filter((pattern) => pattern !== '');
  return {
    ...(rights && { rights: rights.filter((right) => right !== '') }),
    ...((keys ?? readOnly) && { readKeys: union(keys, readOnly), writeKeys: union(keys) }),
    ...(channels && { channels: union(channels) }),
  };
}

export async function readNewPassword(file: string | undefined): Promise<string> {
  if (file !== undefined) return readPasswordFile(fileOrStdin(file));
  if (!canPrompt())
    throw new RkvError('USAGE', 'pass the password with --new-password-file FILE, or - for stdin');
  const password = await prompt('New password: ', { secret: true });
  requirePasswordLength(requireIntactPassword(password, 'the input'), 'the input');
  if (password === (await prompt('Repeat it: ', { secret: true }))) return password;
  throw new RkvError('USAGE', 'the passwords do not match');
}

export const usersTable = (users: readonly User[]): string =>
  table(
    ['USER', 'STATE', 'RIGHTS', 'READS', 'WRITES', 'CHANNELS'],
    users.map(({ name, enabled, noPassword, rights, readKeys, writeKeys, channels }) => [
      name,
      `${enabled ? 'enabled' : 'disabled'}${noPassword ? ', no password' : ''}`,
      rights.join(',') || null,
      readKeys.join(' ') || null,
      writeKeys.join(' ') || null,
      channels.join(' ') || null,
    ]),
  );
