/** The flags of the restore commands that apply only to an archive. */
import { Flags } from '@oclif/core';
import { RkvError } from '../common/errors.js';
import type { PointTarget } from '../tools/archive/find-point.js';
import { parsePointId } from '../tools/archive/point-id.js';

/** A time without a zone could silently select a point hours after the mistake. */
const ISO_TIME = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[+-]\d\d:?\d\d)$/;

/** @throws {RkvError} `USAGE` unless the text is `latest`, a point's ID, or an ISO 8601 time with a zone. */
export function parsePointTarget(text: string): PointTarget {
  if (text === 'latest') return { kind: 'latest' };
  const id = parsePointId(text);
  if (id !== null) return { kind: 'id', ...id };
  const [, date, timeOfDay, zone] = ISO_TIME.exec(text) ?? [];
  const time = Date.parse(`${date}T${timeOfDay}${zone}`);
  // `Date.parse` takes February 30 for a day in March.
  if (date && !Number.isNaN(time) && new Date(date).toISOString().startsWith(date))
    return { kind: 'time', time };
  throw new RkvError('USAGE', `--at: '${text}' is neither a time with a zone nor a point's ID`, {
    hint: 'use a value like 2027-01-02T09:14:07Z, 2027-01-02T10:14:07+01:00, c3p120 or latest',
  });
}

export const pointFlags = {
  at: Flags.custom<PointTarget>({ parse: async (text) => parsePointTarget(text) })({
    description:
      'The last point at or before this ISO 8601 time, which needs a zone, the point with this ID, or latest (default: latest, unless it follows a flush or another loss of keys)',
    helpValue: '<time|id|latest>',
    helpGroup: 'ARCHIVE',
  }),
  'scratch-dir': Flags.string({
    description:
      'Where changes are replayed: on a disk, with room for three times the data (default: TMPDIR)',
    helpValue: '<dir>',
    helpGroup: 'ARCHIVE',
  }),
};
