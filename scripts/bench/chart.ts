/** Draws benchmark results as an SVG bar chart. */

export interface BarGroup {
  readonly title: string;
  readonly bars: readonly { readonly label: string; readonly value: number }[];
}

const WIDTH = 720;
const MARGIN = 16;
const ROW_HEIGHT = 20;
/** An upper estimate for the font, by which labels get their room. */
const CHARACTER_WIDTH = 7.5;
/** The room for the number after the longest bar. */
const VALUE_WIDTH = 84;
const COLORS = ['#2563eb', '#475569', '#94a3b8', '#cbd5e1'];

const text = (x: number, y: number, content: string, weight = 'normal') =>
  `<text x="${x}" y="${y}" font-weight="${weight}">${content}</text>`;

/** Each group has its own linear scale, starting at zero. Labels must be valid XML text. */
export function barChart(caption: string, groups: readonly BarGroup[]): string {
  const labelLengths = groups.flatMap(({ bars }) => bars.map(({ label }) => label.length));
  const barX = MARGIN + Math.ceil((Math.max(...labelLengths) + 1) * CHARACTER_WIDTH);
  const maxBarWidth = WIDTH - barX - VALUE_WIDTH;
  let y = MARGIN + ROW_HEIGHT / 2;
  const shapes = [text(MARGIN, y, caption)];
  for (const { title, bars } of groups) {
    y += ROW_HEIGHT * 1.6;
    shapes.push(text(MARGIN, y, title, 'bold'));
    const max = Math.max(...bars.map(({ value }) => value));
    for (const [i, { label, value }] of bars.entries()) {
      y += ROW_HEIGHT;
      const width = Math.round((value / max) * maxBarWidth);
      shapes.push(
        text(MARGIN, y, label),
        `<rect x="${barX}" y="${y - 12}" width="${width}" height="15" fill="${COLORS[i % COLORS.length]}"/>`,
        text(barX + width + 6, y, Math.round(value).toLocaleString('en-US')),
      );
    }
  }
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${y + MARGIN}" font-family="sans-serif" font-size="13">`,
    `<title>${caption}</title>`,
    '<rect width="100%" height="100%" fill="white"/>',
    ...shapes,
    '</svg>\n',
  ].join('\n');
}
