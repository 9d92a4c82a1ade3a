import { type Command, Config } from '@oclif/core';
import { expect, it } from 'vitest';
import { ROOT } from '../../scripts/lib/paths.js';
import RkvHelp, { COMMAND_GROUPS } from '../../src/cli/help.js';

const config = await Config.load(ROOT);
const isListed = ({ id, hidden, hiddenAliases }: Command.Loadable): boolean =>
  !hidden && !hiddenAliases.includes(id);
const commands = config.commands.filter(isListed).map(({ id }) => id.split(':'));

async function help(...argv: string[]): Promise<string> {
  const lines: string[] = [];
  class Captured extends RkvHelp {
    protected override log(line: string): void {
      lines.push(line);
    }
  }
  await new Captured(config, { maxWidth: 80, stripAnsi: true }).showHelp(argv);
  return lines.join('\n');
}

it('begins with a quick start, and lists every command in one group', async () => {
  const names = Object.values(COMMAND_GROUPS).flat();
  expect(names.toSorted()).toEqual([...new Set(commands.map(([name]) => name))].sort());
  const page = await help();
  expect(page).toMatch(/^.*\n\nGETTING STARTED\n.*rkv cluster up.*\n.*rkv set /);
  for (const name of names) expect(page).toMatch(new RegExp(`^  ${name} +[A-Z]`, 'm'));
});

it('gives every command a usage of one line, and names all of its flags', {
  timeout: 30_000,
}, async () => {
  for (const words of commands) {
    const { flags } = config.findCommand(words.join(':'), { must: true });
    const page = await help(...words);
    expect(page).toMatch(new RegExp(`USAGE\\n  \\$ rkv ${words.join(' ')} .*\\[FLAGS]\\n\\n`));
    for (const [name, { hidden }] of Object.entries(flags))
      if (!hidden) expect(page).toMatch(new RegExp(`--(\\[no-])?${name}\\b`));
  }
});

it.each([
  'mget KEYS... [FLAGS]',
  'migrate follow --from URL [FLAGS]',
  'backup restore-keys SOURCE --existing keep|replace [FLAGS]',
])('shows what is required: rkv %s', async (usage) => {
  const words = /^[a-z][a-z-]*( [a-z][a-z-]*)?/.exec(usage)![0].split(' ');
  expect(await help(...words)).toContain(`$ rkv ${usage}\n`);
});

it('describes the common flags on one page, unless a command has its own variant', async () => {
  expect(await help('get')).not.toContain('RKV_ENDPOINTS');
  expect(await help('flags')).toMatch(/RKV_ENDPOINTS/);
  expect(await help('import')).toMatch(/--timeout.*default: 30s/);
});
