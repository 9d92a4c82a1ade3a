/** Properties that every command must have. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type Command, Config } from '@oclif/core';
import { afterEach, expect, it, vi } from 'vitest';
import { runCommand } from './support/run.js';

const ROOT = join(import.meta.dirname, '..', '..');
const FOLDER = join(ROOT, 'commands');
const names = readdirSync(FOLDER, { recursive: true, encoding: 'utf8' }).filter((name) =>
  name.endsWith('.ts'),
);

const load = async (name: string): Promise<typeof Command> =>
  ((await import(join(FOLDER, name))) as { default: typeof Command }).default;

afterEach(() => vi.restoreAllMocks());

it.each(names)('%s takes no argument from stdin', async (name) => {
  const command = await load(name);
  const looks = vi.spyOn(process, 'stdin', 'get').mockReturnValue({ isTTY: true } as never);
  const Made = command as unknown as new (argv: string[], config: Config) => Command;
  const made = new Made([], await Config.load(ROOT)) as unknown as { init(): Promise<void> };
  // This fails if an argument is required, but only after oclif would have read stdin.
  await made.init().catch(() => undefined);
  expect(looks).not.toHaveBeenCalled();
});

it('an invalid numeric argument is a usage error', async () => {
  const counted: string[] = [];
  for (const name of names) {
    const command = await load(name);
    const args = Object.entries(command.args);
    for (const [at, [arg, row]] of args.entries()) {
      const refuses = (text: string): Promise<boolean> =>
        row.parse(text, {} as never, { ...row, name: arg } as never).then(
          () => false,
          () => true,
        );
      for (const wrong of ['x', '0', '1.5', '99999999999999999999']) {
        if (!(await refuses(wrong)) || (await refuses('1'))) continue;
        counted.push(`${name} ${arg} ${wrong}`);
        const argv = args.map((_, i) => (i === at ? wrong : '1'));
        const ran = await runCommand(command, [...argv, '--json']);
        expect(ran, `${name} ${argv.join(' ')}`).toMatchObject({ code: 2, stdout: '' });
        expect(ran.stderr).toContain(`'${wrong}'`);
      }
    }
  }
  expect(counted).toContain('shard/split.ts id 0');
});
