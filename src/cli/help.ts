/** The help pages. oclif loads this module through `helpClass` in package.json. */
import { type Command, CommandHelp, Help, type HelpSectionRenderer } from '@oclif/core';
import { ClientCommand } from './client-command.js';

const GETTING_STARTED = [
  ['$ rkv cluster up -d', 'Start three nodes on this machine'],
  ['$ rkv set greeting hello', 'Store a key'],
  ['$ rkv get greeting', 'Read it back'],
  ['$ rkv cluster down', 'Stop the nodes, and keep their data'],
];

/** Every command and topic of the top level, in the order in which `rkv --help` lists them. */
export const COMMAND_GROUPS: Readonly<Record<string, readonly string[]>> = {
  'RUN A CLUSTER': ['cluster', 'serve'],
  'READ AND WRITE KEYS': [
    'get',
    'set',
    'del',
    'scan',
    'mget',
    'mset',
    'exists',
    'incr',
    'append',
    'expire',
    'ttl',
    'persist',
    'exec',
    'shell',
  ],
  'COORDINATE CLIENTS': ['cas', 'cad', 'txn', 'lock', 'watch'],
  MONITOR: ['status', 'health', 'usage', 'slowlog', 'client', 'command'],
  'SCALE AND CONFIGURE': ['node', 'shard', 'balance', 'job', 'config'],
  SECURE: ['user', 'cert'],
  'BACK UP AND MOVE DATA': ['backup', 'migrate', 'import', 'export'],
  REPAIR: ['recover', 'wal'],
  TEST: ['bench', 'chaos', 'verify'],
  SHELL: ['autocomplete'],
};

type Flag = Command.Flag.Any;

/** A command's own variant of a common flag, such as a longer `--timeout`, does not count. */
function isCommon({ name, description, helpGroup }: Flag): boolean {
  const common: Readonly<Record<string, Flag>> = ClientCommand.baseFlags;
  const flag = common[name];
  return flag !== undefined && flag.description === description && flag.helpGroup === helpGroup;
}

/** These follow a command's other groups of flags, so that `rkv serve` begins with the basics. */
const LAST_FLAG_GROUPS = ['ADDRESS', 'TLS', 'TUNING', 'CLUSTER'];

const COMMON_FLAG_LABELS = { CLUSTER: 'Connection', TLS: 'TLS', OUTPUT: 'Output' };

/** One command's page: what it does and examples first, and the common flags only by name. */
class CommandPage extends CommandHelp {
  /** Names only what is required, as in `backup restore-keys SOURCE --existing keep|replace [FLAGS]`. */
  protected override defaultUsage(): string {
    const { args, flags } = this.command;
    const words = Object.values(args)
      .filter(({ hidden }) => !hidden)
      .map((arg) => this.arg(arg.multiple ? { ...arg, name: `${arg.name}...` } : arg));
    for (const [name, flag] of Object.entries(flags)) {
      if (flag.required && flag.type === 'option')
        words.push(`--${name} ${flag.helpValue ?? flag.options?.join('|') ?? '<value>'}`);
    }
    return [...words, '[FLAGS]'].join(' ');
  }

  protected override sections(): { header: string; generate: HelpSectionRenderer }[] {
    const standard = super.sections();
    const order = [
      'USAGE',
      'DESCRIPTION',
      'EXAMPLES',
      'ARGUMENTS',
      'FLAGS',
      'FLAG DESCRIPTIONS',
      'ALIASES',
    ];
    const own = order
      .flatMap((name) => standard.filter(({ header }) => header === name))
      .map(({ header, generate }) => ({
        header,
        generate: ((data, title) =>
          generate(
            { ...data, flags: data.flags.filter((flag) => !isCommon(flag)) },
            title,
          )) as HelpSectionRenderer,
      }));
    return [
      ...own,
      { header: 'COMMON FLAGS', generate: ({ flags }) => this.#summarize(flags.filter(isCommon)) },
    ];
  }

  protected override groupFlags(flags: Flag[]) {
    const rank = ({ helpGroup = '' }: Flag): number => LAST_FLAG_GROUPS.indexOf(helpGroup);
    return super.groupFlags(flags.toSorted((a, b) => rank(a) - rank(b)));
  }

  /** oclif would repeat the summary, which is already the first line of the page. */
  protected override description(): string | undefined {
    const { summary, description } = this.command;
    return summary && description ? this.wrap(description) : undefined;
  }

  /** One line each, which is never wrapped, so that it can be copied. */
  protected override examples(
    examples: Command.Example[] | string | undefined,
  ): string | undefined {
    const lines = [examples ?? []]
      .flat()
      .map((example) =>
        typeof example === 'string'
          ? `$ ${example.replace(/^\$ /, '')}`
          : `# ${example.description}\n$ ${example.command}`,
      );
    return lines.join('\n') || undefined;
  }

  override section(header: string, body: Parameters<CommandHelp['section']>[1]): string {
    if (header !== 'EXAMPLES' || typeof body !== 'string') return super.section(header, body);
    return `${super.section(header, '').trimEnd()}\n${this.indent(this.render(body))}`;
  }

  #summarize(flags: readonly Flag[]): string | undefined {
    if (flags.length === 0) return undefined;
    const rows = Object.entries(COMMON_FLAG_LABELS).flatMap(([group, label]) => {
      const names = flags
        .filter(({ helpGroup }) => helpGroup === group)
        .map(({ name, char }) => (char ? `-${char}, --${name}` : `--${name}`));
      return names.length > 0 ? [[label, names.join(', ')]] : [];
    });
    return `${this.renderList(rows, { indentation: 2 })}\n\nRun "rkv help flags" for their descriptions.`;
  }
}

export default class RkvHelp extends Help {
  protected override CommandHelpClass = CommandPage;

  override async showHelp(argv: string[]): Promise<void> {
    return argv[0] === 'flags' ? this.#showCommonFlags() : super.showHelp(argv);
  }

  protected override async showRootHelp(): Promise<void> {
    const width = Math.max(
      ...Object.values(COMMAND_GROUPS)
        .flat()
        .map(({ length }) => length),
    );
    const groups = Object.entries(COMMAND_GROUPS).map(([title, names]) =>
      this.#list(
        title,
        names.map((name) => [name.padEnd(width), this.#summaryOf(name)]),
      ),
    );
    const blocks = [
      this.config.pjson.description,
      this.#list('GETTING STARTED', GETTING_STARTED),
      this.section('USAGE', '$ rkv COMMAND [ARGUMENTS] [FLAGS]'),
      ...groups,
      'Run "rkv help COMMAND" for a command\'s subcommands, flags and examples,\nand "rkv help flags" for how to connect to another cluster.',
    ];
    this.log(blocks.join('\n\n'));
  }

  #list(title: string, rows: (string | undefined)[][]): string {
    return this.section(title, this.renderList(rows, { indentation: 2 }));
  }

  #summaryOf(name: string): string | undefined {
    const command = this.config.findCommand(name);
    return command ? this.summary(command) : this.config.findTopic(name)?.description;
  }

  /** Takes the flags from `rkv status`, which has all common ones. */
  #showCommonFlags(): void {
    const status = this.config.findCommand('status', { must: true });
    const flags = Object.fromEntries(
      Object.entries(status.flags).filter(([, flag]) => isCommon(flag)),
    );
    const page = new CommandHelp({ ...status, flags }, this.config, {
      ...this.opts,
      sections: ['flags'],
    });
    this.log(
      'The flags that most commands share. Without --endpoints or --cluster, a command\nconnects to the local cluster that "rkv cluster up" started.\n',
    );
    this.log(page.generate());
  }
}
