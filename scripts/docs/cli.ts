import { join, relative, sep } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Command } from '@oclif/core';
import { inlineCode, markdownTable } from '../lib/markdown.js';
import { listFiles, ROOT } from '../lib/paths.js';

interface CliCommand {
  /** For example `cluster up`. */
  readonly name: string;
  readonly definition: typeof Command;
  /** Includes inherited flags. */
  readonly flags: (typeof Command)['flags'];
}

/** A flag that is identical in at least this many commands is documented once, at the top. */
const MIN_USES_OF_COMMON_FLAG = 8;

/** Loads the oclif commands from source, so no build is needed. */
export function loadCliCommands(): Promise<CliCommand[]> {
  const directory = join(ROOT, 'commands');
  return Promise.all(
    listFiles(directory).map(async (path) => {
      const definition: typeof Command = (await import(pathToFileURL(path).href)).default;
      const name = relative(directory, path).replace(/\.ts$/, '').replaceAll(sep, ' ');
      return { name, definition, flags: { ...definition.baseFlags, ...definition.flags } };
    }),
  );
}

interface FlagDoc {
  readonly name: string;
  readonly syntax: string;
  readonly description: string;
}

function documentFlags({ flags }: CliCommand): Promise<FlagDoc[]> {
  const visible = Object.entries(flags).filter(([, flag]) => !flag.hidden);
  return Promise.all(
    visible.map(async ([name, flag]) => {
      const negation = flag.type === 'boolean' && flag.allowNo ? '[no-]' : '';
      let syntax = `${flag.char ? `-${flag.char}, ` : ''}--${negation}${name}`;
      let description = flag.summary ?? flag.description ?? '';
      if (flag.type === 'option') {
        syntax += ` ${flag.helpValue ?? flag.options?.join('|') ?? '<value>'}`;
        const source = flag.defaultHelp ?? flag.default;
        const value =
          typeof source === 'function' ? await source({ options: flag, flags: {} }) : source;
        if (value !== undefined) description += ` (default: ${inlineCode(String(value))})`;
      }
      if (flag.env) description += ` [env: ${flag.env}]`;
      if (flag.required) description += ' (required)';
      return { name, syntax, description };
    }),
  );
}

function flagTable(flags: readonly FlagDoc[]): string {
  if (flags.length === 0) return '';
  return markdownTable(
    ['Flag', 'Description'],
    flags.map(({ syntax, description }) => [inlineCode(syntax), description]),
  );
}

function commandSection(
  { name, definition }: CliCommand,
  ownFlags: FlagDoc[],
  commonFlags: FlagDoc[],
): string[] {
  const args = Object.entries(definition.args ?? {});
  const synopsis = args.map(([arg, { required }]) => (required ? arg : `[${arg}]`).toUpperCase());
  if (!definition.strict) synopsis.push('...');
  const examples = (definition.examples ?? []).map((example) =>
    typeof example === 'string' ? example : `# ${example.description}\n${example.command}`,
  );
  const commonNames = commonFlags.map((flag) => inlineCode(`--${flag.name}`)).join(', ');
  return [
    `## rkv ${name}`,
    definition.summary ?? '',
    `Usage: ${inlineCode(['rkv', name, ...synopsis, '[FLAGS]'].join(' '))}`,
    definition.description ?? '',
    args
      .filter(([, { description }]) => description)
      .map(([arg, { description }]) => `- ${inlineCode(arg.toUpperCase())}: ${description}`)
      .join('\n'),
    flagTable(ownFlags),
    commonNames && `[Common flags](#common-flags): ${commonNames}`,
    examples.length > 0 ? ['```sh', ...examples, '```'].join('\n') : '',
  ].map((block) =>
    block.replaceAll('<%= config.bin %>', 'rkv').replaceAll('<%= command.id %>', name),
  );
}

/** Returns the Markdown blocks of docs/reference/cli.md. */
export async function cliReference(): Promise<string[]> {
  const commands = (await loadCliCommands()).filter(({ definition }) => !definition.hidden);
  const flagsByCommand = await Promise.all(commands.map(documentFlags));
  const allFlags = flagsByCommand.flat();
  const copies = (flag: FlagDoc) =>
    allFlags.filter(
      (other) => other.syntax === flag.syntax && other.description === flag.description,
    );
  const isCommon = (flag: FlagDoc) => copies(flag).length >= MIN_USES_OF_COMMON_FLAG;
  return [
    markdownTable(
      ['Command', 'Summary'],
      commands.map(({ name, definition }) => [
        `[${name}](#rkv-${name.replaceAll(' ', '-')})`,
        definition.summary ?? '',
      ]),
    ),
    '## Common flags',
    flagTable(allFlags.filter((flag) => isCommon(flag) && copies(flag)[0] === flag)),
    ...commands.flatMap((command, i) => {
      const flags = flagsByCommand[i]!;
      return commandSection(
        command,
        flags.filter((flag) => !isCommon(flag)),
        flags.filter(isCommon),
      );
    }),
  ];
}
