/** Properties that every command must have. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type Command, Config } from '@oclif/core';
import { afterEach, expect, it, vi } from 'vitest';
import { runCommand } from './support/run.js';

const ROOT = join(import.meta.dirname, '..', '..');
const COMMANDS_DIR = join(ROOT, 'commands');
const names = readdirSync(COMMANDS_DIR, { recursive: true, encoding: 'utf8' }).filter((name) =>
  name.endsWith('.ts'),
);

const load = async (name: string): Promise<typeof Command> =>
  ((await import(join(COMMANDS_DIR, name))) as { default: typeof Command }).default;

afterEach(() => vi.restoreAllMocks());

it.each(names)('%s has an example, unless it is hidden', async (name) => {
  const { hidden, examples = [] } = await load(name);
  expect(hidden === true || examples.length > 0).toBe(true);
});

it.each(names)('%s takes no argument from stdin', async (name) => {
  const command = await load(name);
  const stdinSpy = vi.spyOn(process, 'stdin', 'get').mockReturnValue({ isTTY: true } as never);
  const CommandClass = command as unknown as new (argv: string[], config: Config) => Command;
  const instance = new CommandClass([], await Config.load(ROOT)) as unknown as {
    init(): Promise<void>;
  };
  // This fails if an argument is required, but only after oclif would have read stdin.
  await instance.init().catch(() => undefined);
  expect(stdinSpy).not.toHaveBeenCalled();
});

it('an invalid numeric argument is a usage error', async () => {
  const checked: string[] = [];
  for (const name of names) {
    const command = await load(name);
    const args = Object.entries(command.args);
    for (const [position, [arg, definition]] of args.entries()) {
      const rejects = (text: string): Promise<boolean> =>
        definition.parse(text, {} as never, { ...definition, name: arg } as never).then(
          () => false,
          () => true,
        );
      for (const invalid of ['x', '0', '1.5', '99999999999999999999']) {
        if (!(await rejects(invalid)) || (await rejects('1'))) continue;
        checked.push(`${name} ${arg} ${invalid}`);
        const argv = args.map((_, i) => (i === position ? invalid : '1'));
        const result = await runCommand(command, [...argv, '--json']);
        expect(result, `${name} ${argv.join(' ')}`).toMatchObject({ code: 2, stdout: '' });
        expect(result.stderr).toMatch(new RegExp(`'${invalid}' must be|duration.* '${invalid}'`));
      }
    }
  }
  expect(checked).toContain('shard/split.ts count 0');
});
