/** The functions on times. A time is a number of seconds since 1970, and all calendars are in UTC. */

// biome-ignore-all lint/style/noRestrictedGlobals: A date here is only a calendar, and never reads the clock.

import { utcFormat, utcParse } from 'd3-time-format';
import type { ByteKey } from '../../../../common/bytes.js';

const DAY_SECONDS = 86_400;

/** Returns null unless `seconds` is within the range of a `Date`. */
function toDate(seconds: number | null): Date | null {
  const date = new Date(1000 * Math.floor(seconds ?? Number.NaN));
  return Number.isNaN(date.getTime()) ? null : date;
}

const part =
  (of: (date: Date) => number) =>
  (seconds: number | null): number | null => {
    const date = toDate(seconds);
    return date && of(date);
  };

const startOf = (unitSeconds: number, date: Date): number =>
  Math.floor(date.getTime() / 1000 / unitSeconds) * unitSeconds;

/** The first four round a time down. The others count from 0, except for the year and the day of the month. */
export const DATE_PARTS = {
  minute: part((date) => startOf(60, date)),
  hour: part((date) => startOf(3600, date)),
  day: part((date) => startOf(DAY_SECONDS, date)),
  month: part((date) => startOf(DAY_SECONDS, new Date(date.setUTCDate(1)))),
  year: part((date) => date.getUTCFullYear()),
  monthofyear: part((date) => date.getUTCMonth()),
  dayofmonth: part((date) => date.getUTCDate()),
  dayofweek: part((date) => date.getUTCDay()),
  dayofyear: part((date) => (date.getTime() - date.setUTCMonth(0, 1)) / 1000 / DAY_SECONDS),
};

export const ISO_FORMAT = '%FT%TZ';
const MAX_FORMAT_BYTES = 1024;

/** The directives of `strftime` in the C locale that d3 lacks or reads differently. */
// biome-ignore format: a table
const DIRECTIVES: Readonly<Record<string, string>> = {
  c: '%a %b %e %H:%M:%S %Y', D: '%m/%d/%y', F: '%Y-%m-%d', h: '%b', k: '%_H', l: '%_I', n: '\n',
  r: '%I:%M:%S %p', R: '%H:%M', t: '\t', T: '%H:%M:%S', x: '%m/%d/%y', X: '%H:%M:%S', z: '%Z', Z: 'GMT',
};
const SHARED_DIRECTIVE = /^%[-_0]?[aAbBdegGHIjmMpsSuUVwWyY%]$/;

/** Like `strftime`, it treats an unknown directive as text. */
const toD3Format = (format: ByteKey): string =>
  format.replace(/%[-_0]?.?/gs, (directive) =>
    SHARED_DIRECTIVE.test(directive)
      ? directive
      : (DIRECTIVES[directive.slice(1)] ?? directive.replaceAll('%', '%%')),
  );

export function formatTime(seconds: number | null, format: ByteKey): ByteKey | null {
  const date = toDate(seconds);
  if (date === null || format.length > MAX_FORMAT_BYTES) return null;
  return utcFormat(toD3Format(format))(date);
}

const numbersIn = (text: string): string => String(text.match(/\d+/g)?.map(Number));

/** Returns null unless the whole text fits the format. */
export function parseTime(text: ByteKey, format: ByteKey): number | null {
  if (Math.max(text.length, format.length) > MAX_FORMAT_BYTES) return null;
  const specifier = toD3Format(format);
  const date = utcParse(specifier)(text);
  if (date === null) return null;
  // d3 turns a 13th month into January. Such a date has other numbers when it is written again.
  const hasZone = specifier.includes('%Z');
  if (!hasZone && numbersIn(utcFormat(specifier)(date)) !== numbersIn(text)) return null;
  return date.getTime() / 1000;
}
