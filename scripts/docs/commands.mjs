/** The generated part of docs/api.md: every command of the catalogue as a client writes it. */
import { renewPart } from './part.mjs';

const PART = { name: 'commands', script: 'docs:commands' };

const nameOf = ({ name, type, words }) => (type === 'word' ? `(${words.join('|')})` : name);

/** A group that comes again and again. */
function repeated(group, isNeeded) {
  const names = group.map(nameOf).join(' ');
  if (!isNeeded) return `[${names}]…`;
  return group.length > 1 ? `(${names})…` : `${names}…`;
}

function argumentsOf({ positionals, repeats, tail, tailMin = 1 }) {
  if (repeats) return repeated(positionals, true);
  const first = positionals.map(nameOf);
  return [...first, ...(tail === undefined ? [] : [repeated(tail, tailMin > 0)])].join(' ');
}

const wordOf = ({ word, takes }) => (takes === undefined ? word : `${word} ${takes}`);

/** Words that exclude each other stand together; of those in round brackets one must be there. */
function optionsOf({ options = [], requires = [] }) {
  const groups = new Map();
  for (const option of options) {
    const [group = option.word] = [option.group ?? []].flat();
    groups.set(group, [...(groups.get(group) ?? []), wordOf(option)]);
  }
  return [...groups].map(([group, words]) => {
    const all = words.join('|');
    return requires.includes(group) ? `(${all})` : `[${all}]`;
  });
}

const code = (text) => (text === '' ? '' : `\`${text.replaceAll('|', '\\|')}\``);

const line = (row) =>
  `| ${row.code} | ${row.name} | ${code(argumentsOf(row))} | ${optionsOf(row).map(code).join(' ')} | ${row.help} |`;

/**
 * `page` with the table of commands renewed.
 * @param {string} page
 * @param {readonly object[]} rows the catalogue (src/common/commands/catalog.ts)
 * @returns {string}
 */
export function renewCommands(page, rows) {
  const head = [
    '| number | name | arguments | options | what it does (its reply) |',
    '|---|---|---|---|---|',
  ];
  return renewPart(page, PART, [...head, ...rows.map(line)].join('\n'));
}
