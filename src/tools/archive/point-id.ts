/** How users name points. */
import type { Point } from './segment.js';

export type PointId = Pick<Point, 'chain' | 'index'>;

export const formatPointId = ({ chain, index }: PointId): string => `c${chain}p${index}`;

/** Returns null unless the text is the output of `formatPointId`. */
export function parsePointId(text: string): PointId | null {
  const match = /^c(\d{1,9})p(\d{1,15})$/.exec(text);
  return match && { chain: Number(match[1]), index: Number(match[2]) };
}

export const describePoint = (point: Point): string =>
  `${formatPointId(point)} (${new Date(point.time).toISOString()})`;
