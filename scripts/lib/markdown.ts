/** Formats a Markdown table, escaping pipes and line breaks in its cells. */
export function markdownTable(
  header: readonly string[],
  rows: readonly (readonly (string | number)[])[],
): string {
  const escapeCell = (cell: string | number) =>
    String(cell).replaceAll('|', '\\|').replaceAll('\n', ' ');
  return [header, header.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map(escapeCell).join(' | ')} |`)
    .join('\n');
}

export const inlineCode = (text: string): string => (text === '' ? '' : `\`${text}\``);
