/** Parses and formats sizes (64MiB, 2Gi, 4 MB, 512) and durations (200ms, 10s, 1h30m). */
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
  tb: 1000 ** 4,
  kib: KIB,
  mib: MIB,
  gib: GIB,
  tib: 1024 * GIB,
  // As in Kubernetes.
  ki: KIB,
  mi: MIB,
  gi: GIB,
  ti: 1024 * GIB,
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

/** Parses '200ms', '1.5m' or '1h30m' into milliseconds. Returns null if the text is invalid. */
export function parseMs(text: string, defaultUnit: 'ms' | 's' = 'ms'): number | null {
  if (explainAmbiguousDuration(text) !== null) return null;
  const parts = text.split(/(?<=[a-z])\s*(?=\d)/i, Object.keys(MS_PER_UNIT).length + 1);
  if (parts.length === 1)
    return parse(text, { ...MS_PER_UNIT, '': defaultUnit === 'ms' ? 1 : 1000 });
  if (parts.length > Object.keys(MS_PER_UNIT).length) return null;
  // Each part needs a unit: the 30 of '1h30' is not meant as seconds.
  const total = parts.reduce((sum, part) => sum + (parse(part, MS_PER_UNIT) ?? Number.NaN), 0);
  return Number.isSafeInteger(total) ? total : null;
}

/** Says what to write instead of a size that other programs read in different ways, or returns null. */
export function explainAmbiguousSize(text: string): string | null {
  // To Docker, 512m is 512 MiB. To Redis it is 512 MB, and to Kubernetes half a byte.
  const [, amount, prefix] = /^(\d+(?:\.\d+)?)\s*([kmgt])(?:\/s)?$/i.exec(text.trim()) ?? [];
  if (prefix !== undefined)
    return `write ${amount}${prefix.toUpperCase()}iB or ${amount}${prefix.toUpperCase()}B`;
  return /\d\s*[KMGT]i?b\/s$/.test(text) ? 'b can mean bits; write bytes, as in 10MB/s' : null;
}

/** Like `explainAmbiguousSize`. To systemd, 1M is a month. */
export const explainAmbiguousDuration = (text: string): string | null =>
  /^\d+\s*M$/.test(text.trim()) ? 'M can mean months; write m for minutes or d for days' : null;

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
    `${flag}: invalid duration '${text}'; ${explainAmbiguousDuration(text) ?? 'use a value like 500ms, 10s or 2m'}`,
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
