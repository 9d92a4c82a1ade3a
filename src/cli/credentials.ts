/** How commands log in. There is no `--password`, because process arguments are not private. */
import { Flags } from '@oclif/core';
import type { ConnectOptions } from '../client/types.js';
import { readPasswordFile } from '../config/password-file.js';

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

export type LoginFlags = { readonly [Name in keyof typeof loginFlags]?: string | undefined };

/** Returns only the fields that were given, so that they can override a local cluster's. */
export async function credentialsFromFlags(
  flags: LoginFlags,
): Promise<Pick<ConnectOptions, 'user' | 'password'>> {
  const { RKV_USER, RKV_PASSWORD, RKV_PASSWORD_FILE } = process.env;
  const user = flags.user ?? RKV_USER;
  const file = flags['password-file'] ?? (RKV_PASSWORD ? undefined : RKV_PASSWORD_FILE);
  const password = file ? await readPasswordFile(file) : RKV_PASSWORD;
  return { ...(user && { user }), ...(password && { password }) };
}
