/** Parses and formats sizes (64MiB, 4 MB, 512) and durations (200ms, 10s, 5m). */
import { RkvError } from '../common/errors.js';

export const KIB = 1024;
export const MIB = 1024 * KIB;
export const GIB = 1024 * MIB;

const BYTES_PER_UNIT: Readonly<Record<string, number>> = {
  '': 1,
  b: 1,
  kb: 1000,
  mb: 1000 ** 2,
  gb: 1000 ** 3,
  kib: KIB,
  mib: MIB,
  gib: GIB,
};

const MS_PER_UNIT: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

function parse(text: string, factors: Readonly<Record<string, number>>): number | null {
  const match = /^(\d+(?:\.\d+)?)\s*([a-z]*)$/i.exec(text.trim());
  const [, digits, unit] = match ?? [];
  if (digits === undefined || unit === undefined) return null;
  const factor = factors[unit.toLowerCase()];
  if (factor === undefined) return null;
  const value = Number(digits) * factor;
  return Number.isSafeInteger(Math.round(value)) ? Math.round(value) : null;
}

/** Parses '16MiB', '4 MB' or '512' into bytes. Returns null if the text is invalid. */
export const parseBytes = (text: string): number | null => parse(text, BYTES_PER_UNIT);

/** Parses '200ms', '10s' or '1.5m' into milliseconds. Returns null if the text is invalid. */
export const parseMs = (text: string, defaultUnit: 'ms' | 's' = 'ms'): number | null =>
  parse(text, { ...MS_PER_UNIT, '': defaultUnit === 'ms' ? 1 : 1000 });

/** Like `parseMs`, but throws a `USAGE` error that names the flag. */
export function parseDurationFlag(
  flag: string,
  text: string,
  defaultUnit: 'ms' | 's' = 'ms',
): number {
  const value = parseMs(text, defaultUnit);
  if (value !== null) return value;
  throw new RkvError(
    'USAGE',
    `${flag}: invalid duration '${text}'; use a value like 500ms, 10s or 2m`,
  );
}

/** Formats 16777216 as '16 MiB'. A size that no unit divides evenly stays a plain number. */
export function formatByteSize(value: number): string {
  const units: readonly (readonly [string, number])[] = [
    ['GiB', GIB],
    ['MiB', MIB],
    ['KiB', KIB],
    ['GB', 1000 ** 3],
    ['MB', 1000 ** 2],
  ];
  for (const [unit, factor] of units) {
    if (value >= factor && value % factor === 0) return `${value / factor} ${unit}`;
  }
  return String(value);
}
