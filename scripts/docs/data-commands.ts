import { COMMAND_TABLE } from '../../src/kv/commands/table.js';
import { isWrite } from '../../src/kv/spec/spec.js';
import { inlineCode, markdownTable } from '../lib/markdown.js';

/** Returns the Markdown blocks of docs/reference/data-commands.md. */
export function dataCommandReference(): string[] {
  const extensions = COMMAND_TABLE.filter(({ group }) => group === 'rkv');
  const standard = COMMAND_TABLE.filter(({ group }) => group !== 'rkv');
  return [
    'Redis clients, `rkv exec`, `client.call()` and the gRPC `Session` stream all run these commands.',
    '## Redis commands',
    'The arguments are the same as in Redis. See also the [differences from Redis](redis-commands.md).',
    markdownTable(
      ['Command', 'Access', 'Complexity', 'Description'],
      standard.map((spec) => [
        spec.name.toUpperCase().replace('|', ' '),
        isWrite(spec) ? 'write' : 'read',
        spec.complexity.replaceAll('*', '×'),
        spec.summary,
      ]),
    ),
    '## rkv extensions',
    markdownTable(
      ['Command', 'Arguments', 'Description'],
      extensions.map((spec) => [
        spec.name.toUpperCase(),
        inlineCode(spec.usage ?? ''),
        spec.summary,
      ]),
    ),
  ];
}
