/**
 * The transcript format: a description in `#` lines, then blocks of commands, `----`, and their
 * expected output.
 */

/** One command line: `name args… key=value…`. */
export interface Command {
  readonly text: string;
  readonly name: string;
  readonly args: readonly string[];
  readonly options: ReadonlyMap<string, string>;
}

export interface Block {
  /** Line number of its first line, from 1. */
  readonly line: number;
  /** `#` lines above the commands. */
  readonly comments: readonly string[];
  readonly commands: readonly Command[];
  readonly expected: string;
}

export interface Transcript {
  readonly description: readonly string[];
  readonly blocks: readonly Block[];
}

const SEPARATOR = '----';

export function parseTranscript(text: string): Transcript {
  const paragraphs = split(text);
  const [head, ...rest] = paragraphs;
  if (head === undefined || !head.lines.every((line) => line.startsWith('#'))) {
    throw new Error('a transcript must start with a description in # lines');
  }
  return { description: head.lines, blocks: rest.map(parseBlock) };
}

export function renderTranscript(transcript: Transcript, outputs: readonly string[]): string {
  const blocks = transcript.blocks.map(({ comments, commands }, i) =>
    [...comments, ...commands.map(({ text }) => text), SEPARATOR, outputs[i]].join('\n'),
  );
  return `${[transcript.description.join('\n'), ...blocks].join('\n\n')}\n`;
}

interface Paragraph {
  readonly line: number;
  readonly lines: string[];
}

function split(text: string): Paragraph[] {
  const paragraphs: Paragraph[] = [];
  let open: Paragraph | null = null;
  for (const [i, line] of text.split('\n').entries()) {
    if (line.trim() === '') {
      open = null;
      continue;
    }
    if (open === null) {
      open = { line: i + 1, lines: [] };
      paragraphs.push(open);
    }
    open.lines.push(line);
  }
  return paragraphs;
}

function parseBlock({ line, lines }: Paragraph): Block {
  const separator = lines.indexOf(SEPARATOR);
  const head = separator < 0 ? lines : lines.slice(0, separator);
  const comments = head.filter((text) => text.startsWith('#'));
  const commands = head.filter((text) => !text.startsWith('#')).map(parseCommand);
  if (commands.length === 0) throw new Error(`line ${line}: a block without a command`);
  return {
    line,
    comments,
    commands,
    expected: separator < 0 ? '' : lines.slice(separator + 1).join('\n'),
  };
}

export function parseCommand(text: string): Command {
  const [name = '', ...parts] = text.trim().split(/\s+/);
  const args: string[] = [];
  const options = new Map<string, string>();
  for (const part of parts) {
    const at = part.indexOf('=');
    if (at < 0) args.push(part);
    else options.set(part.slice(0, at), part.slice(at + 1));
  }
  return { text, name, args, options };
}
