/** The commands that move data reject wrong arguments before they connect. */
import { expect, it } from 'vitest';
import { loadCliCommands } from '../../scripts/docs/cli.js';
import { runCommand } from './support/run.js';

const commands = await loadCliCommands();

it.each([
  ['backup create', 's3://b/p', 'rkv backup follow s3://b/p'],
  ['backup follow', '-', 'not stdout'],
  ['backup follow', 'archive --retain 7', "--retain: '7' needs a unit, as in 7d"],
  ['backup follow', 'archive --full-every 1', "--full-every: '1' needs a unit"],
  ['backup follow', 'archive --retain 1m', '--retain cannot be shorter than --full-every'],
  ['backup follow', 'archive --retain 2d --full-every 3d', 'cannot be shorter'],
  ['backup restore', 'missing.rkvb --to-file copy', '--to-file needs an archive'],
  ['backup restore', 'missing.rkvb --existing keep', 'Nonexistent flag: --existing'],
  ['backup restore-keys', 'missing.rkvb', 'Missing required flag existing'],
  ['backup restore-keys', 'missing.rkvb --existing keep --prefix=', '--prefix is empty'],
  ['backup restore-keys', 'missing.rkvb --existing keep --at c1p1', '--at needs an archive'],
  [
    'backup restore-metadata',
    'missing.rkvb',
    'pass at least one of --add-users, --functions, --indexes and --settings',
  ],
  ['import', '--from redis://h --follow', 'Nonexistent flag: --follow'],
  ['migrate follow', '--again', 'Missing required flag from'],
  ['migrate verify', '--from redis://h --database 1', 'requires a source database'],
  ['migrate cutover', '--from redis://h --allow-incomplete', '--without-source'],
])('rkv %s %s', async (name, args, message) => {
  const { definition } = commands.find((command) => command.name === name)!;
  expect(await runCommand(definition, args.split(' '))).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(message),
  });
});
