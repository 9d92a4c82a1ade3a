/**
 * The geometry of the geo commands. A grid of precision `p` divides each axis into 2^p parts, and a
 * geohash interleaves the bits of a cell's column and row. A member's score is its geohash at the
 * highest precision, so each cell of a coarser grid is a range of scores.
 *
 * Clients see rounding errors and the order of the cells, so both must stay as they are in Redis.
 */

export const METERS_PER_UNIT: Readonly<Record<string, number>> = {
  M: 1,
  KM: 1e3,
  FT: 0.3048,
  MI: 1609.34,
};

/** In degrees. */
export interface Point {
  readonly longitude: number;
  readonly latitude: number;
}

/** A circle, or a box aligned with the meridians. */
export interface Area {
  readonly center: Point;
  readonly isCircle: boolean;
  /** In meters, as is `halfHeight`. In a circle, both are the radius. */
  readonly halfWidth: number;
  readonly halfHeight: number;
}

/** Its edges are straight lines in degrees, so none crosses the antimeridian. */
export interface Polygon {
  /** The mean of the vertices on the sphere. A search measures distances from it. */
  readonly center: Point;
  readonly vertices: readonly Point[];
}

export const MAX_LONGITUDE = 180;
/** The limit of the Web Mercator projection (EPSG:3857). */
export const MAX_LATITUDE = 85.05112878;

const MAX_PRECISION = 26;
const EARTH_RADIUS_METERS = 6372797.560856;
const HALF_EQUATOR_METERS = 20037726.37;
const RADIANS_PER_DEGREE = Math.PI / 180;
const BASE32 = '0123456789bcdefghjkmnpqrstuvwxyz';
const TWO_32 = 2 ** 32;
const FINEST_CELLS = 2 ** MAX_PRECISION;

/** Moves the low 16 bits to the even positions of 32. */
function spreadBits(value: number): number {
  let bits = value & 0xffff;
  bits = (bits | (bits << 8)) & 0x00ff00ff;
  bits = (bits | (bits << 4)) & 0x0f0f0f0f;
  bits = (bits | (bits << 2)) & 0x33333333;
  return (bits | (bits << 1)) & 0x55555555;
}

/** The inverse of `spreadBits`. Ignores the odd positions. */
function gatherBits(value: number): number {
  let bits = value & 0x55555555;
  bits = (bits | (bits >>> 1)) & 0x33333333;
  bits = (bits | (bits >>> 2)) & 0x0f0f0f0f;
  bits = (bits | (bits >>> 4)) & 0x00ff00ff;
  return (bits | (bits >>> 8)) & 0xffff;
}

const interleave = (column: number, row: number): number =>
  (2 * spreadBits(column >>> 16) + spreadBits(row >>> 16)) * TWO_32 +
  (2 * spreadBits(column) + spreadBits(row));

/** The index of a coordinate on an axis from `-max` to `max`. That of `max` itself is `cells`. */
const cellIndex = (degrees: number, max: number, cells: number): number =>
  Math.floor(((degrees + max) / (2 * max)) * cells);

/** The coordinate at which a cell begins. */
const cellStart = (index: number, max: number, cells: number): number =>
  (index / cells) * (2 * max) - max;

export const toScore = ({ longitude, latitude }: Point): number =>
  interleave(
    cellIndex(longitude, MAX_LONGITUDE, FINEST_CELLS),
    cellIndex(latitude, MAX_LATITUDE, FINEST_CELLS),
  );

/** Returns the center of a score's cell. ZADD can store any score, which wraps as it does on x86-64. */
export function toPoint(score: number): Point {
  const bits = score >= 2 ** 64 ? 0 : Math.trunc(Math.max(score, -(2 ** 63)));
  const high = Math.floor(bits / TWO_32);
  const middle = (shift: number, max: number): number => {
    const index = gatherBits(high >>> shift) * 2 ** 16 + gatherBits(bits >>> shift);
    const end = cellStart((index + 1) >>> 0, max, FINEST_CELLS);
    return Math.min((cellStart(index, max, FINEST_CELLS) + end) / 2, max);
  };
  return { longitude: middle(1, MAX_LONGITUDE), latitude: middle(0, MAX_LATITUDE) };
}

/** Returns a standard geohash, whose grid reaches the poles. Its eleventh character is padding. */
export function toGeohashText({ longitude, latitude }: Point): string {
  const bits = interleave(
    cellIndex(longitude, MAX_LONGITUDE, FINEST_CELLS) % FINEST_CELLS,
    cellIndex(latitude, 90, FINEST_CELLS),
  );
  let text = '';
  for (let shift = 2 * MAX_PRECISION - 5; shift > 0; shift -= 5)
    text += BASE32[Math.floor(bits / 2 ** shift) % 32];
  return `${text}0`;
}

const radians = (degrees: number): number => degrees * RADIANS_PER_DEGREE;

const meridianDistance = (a: Point, b: Point): number =>
  EARTH_RADIUS_METERS * Math.abs(radians(b.latitude) - radians(a.latitude));

/** Returns the great-circle distance in meters, by the haversine formula. */
export function distance(a: Point, b: Point): number {
  const across = Math.sin((radians(b.longitude) - radians(a.longitude)) / 2);
  if (across === 0) return meridianDistance(a, b);
  const along = Math.sin((radians(b.latitude) - radians(a.latitude)) / 2);
  const scale = Math.cos(radians(a.latitude)) * Math.cos(radians(b.latitude));
  return 2 * EARTH_RADIUS_METERS * Math.asin(Math.sqrt(along * along + scale * across * across));
}

export function toPolygon(vertices: readonly Point[]): Polygon {
  let [x, y, z] = [0, 0, 0];
  for (const { longitude, latitude } of vertices) {
    const scale = Math.cos(radians(latitude));
    x += scale * Math.cos(radians(longitude));
    y += scale * Math.sin(radians(longitude));
    z += Math.sin(radians(latitude));
  }
  const longitude = Math.atan2(y, x) / RADIANS_PER_DEGREE;
  const latitude = Math.atan2(z, Math.sqrt(x * x + y * y)) / RADIANS_PER_DEGREE;
  return { center: { longitude, latitude }, vertices };
}

/** The even-odd rule: a point is inside if an odd number of edges pass to its east. */
function encloses({ vertices }: Polygon, { longitude, latitude }: Point): boolean {
  let crossings = 0;
  let end = vertices.at(-1) as Point;
  for (const start of vertices) {
    if (start.latitude > latitude !== end.latitude > latitude) {
      const [width, height] = [end.longitude - start.longitude, end.latitude - start.latitude];
      if (longitude < (width * (latitude - start.latitude)) / height + start.longitude) crossings++;
    }
    end = start;
  }
  return crossings % 2 === 1;
}

/** Returns the meters from the area's center to a point, or null if the point is outside. */
export function distanceWithin(area: Area | Polygon, point: Point): number | null {
  if ('vertices' in area) return encloses(area, point) ? distance(area.center, point) : null;
  const { center, isCircle, halfWidth, halfHeight } = area;
  if (isCircle) {
    const meters = distance(center, point);
    return meters > halfWidth ? null : meters;
  }
  const isOutside =
    meridianDistance(center, point) > halfHeight ||
    distance(point, { longitude: center.longitude, latitude: point.latitude }) > halfWidth;
  return isOutside ? null : distance(center, point);
}

/** The lowest and the highest value of a coordinate. */
type Interval = readonly [low: number, high: number];

/** A bounding box, and the meters from a search's center to its farthest point. */
interface Extent {
  readonly longitudes: Interval;
  readonly latitudes: Interval;
  readonly radius: number;
}

function areaExtent({ center, isCircle, halfWidth, halfHeight }: Area): Extent {
  const { longitude, latitude } = center;
  const latitudeReach = halfHeight / EARTH_RADIUS_METERS / RADIANS_PER_DEGREE;
  // The area spans the most degrees of longitude at the edge that is nearest to a pole.
  const edgeScale = Math.cos(radians(Math.abs(latitude) + latitudeReach));
  const longitudeReach = halfWidth / EARTH_RADIUS_METERS / edgeScale / RADIANS_PER_DEGREE;
  return {
    longitudes: [longitude - longitudeReach, longitude + longitudeReach],
    latitudes: [latitude - latitudeReach, latitude + latitudeReach],
    radius: isCircle ? halfWidth : Math.hypot(halfWidth, halfHeight),
  };
}

function polygonExtent({ center, vertices }: Polygon): Extent {
  const span = (axis: keyof Point): Interval => [
    vertices.reduce((low, vertex) => Math.min(low, vertex[axis]), Infinity),
    vertices.reduce((high, vertex) => Math.max(high, vertex[axis]), -Infinity),
  ];
  const [longitudes, latitudes] = [span('longitude'), span('latitude')];
  const toCorners = longitudes.flatMap((longitude) =>
    latitudes.map((latitude) => distance(center, { longitude, latitude })),
  );
  return { longitudes, latitudes, radius: Math.max(...toCorners) };
}

/** Chooses a grid whose cells are usually at least as wide as the radius, in meters. */
function estimatePrecision(center: Point, radius: number): number {
  if (radius === 0) return MAX_PRECISION;
  let precision = -1;
  for (let meters = radius; meters < HALF_EQUATOR_METERS; meters *= 2) precision++;
  // Cells narrow toward the poles.
  precision -= [66, 80].filter((latitude) => Math.abs(center.latitude) > latitude).length;
  return Math.max(1, Math.min(precision, MAX_PRECISION));
}

/**
 * Projects a search onto one axis of a grid.
 *
 * @returns The cell indexes at the offsets -1, 0 and 1 from the center's, which are null if the
 *   search cannot reach them, and whether it extends beyond all three.
 */
function project(center: number, [low, high]: Interval, max: number, precision: number) {
  const cells = 2 ** precision;
  const start = (index: number): number => cellStart(index, max, cells);
  const middle = cellIndex(center, max, cells);
  const [before, after] = [(middle + cells - 1) % cells, (middle + 1) % cells];
  return {
    indexes: [
      precision > 1 && start(middle) < low ? null : before,
      middle,
      precision > 1 && start(middle + 1) > high ? null : after,
    ],
    overflows: start(before) > low || start(after + 1) < high,
    /** Whether the three cells contain the interval without wrapping around the globe. */
    contains:
      middle < cells && middle >= 0 && start(middle - 1) <= low && high <= start(middle + 2),
  };
}

// biome-ignore format: the center, its sides and its corners, as offsets to the east and north.
const SEARCH_ORDER = [[0, 0], [0, 1], [0, -1], [1, 0], [-1, 0], [1, 1], [-1, 1], [1, -1], [-1, -1]] as const;

/** Returns up to nine ranges `min <= score < max` that cover an area, in the order of a search. */
export function coveringRanges(area: Area | Polygon): [min: number, max: number][] {
  const { longitude, latitude } = area.center;
  const { longitudes, latitudes, radius } =
    'vertices' in area ? polygonExtent(area) : areaExtent(area);
  const axes = (precision: number) =>
    [
      project(longitude, longitudes, MAX_LONGITUDE, precision),
      project(latitude, latitudes, MAX_LATITUDE, precision),
    ] as const;
  let precision = estimatePrecision(area.center, radius);
  if (precision > 1 && axes(precision).some(({ overflows }) => overflows)) precision--;
  const [columns, rows] = axes(precision);
  // The center of a very wide polygon can lie outside it, on the far side of the globe or next to a pole.
  // The cells around the center then miss members, as they do in Valkey, so all scores are searched.
  if ('vertices' in area && !(columns.contains && rows.contains)) return [[0, FINEST_CELLS ** 2]];
  const hashes = SEARCH_ORDER.flatMap(([east, north]) => {
    const [column, row] = [columns.indexes[1 + east], rows.indexes[1 + north]];
    return typeof column === 'number' && typeof row === 'number' ? [interleave(column, row)] : [];
  });
  const scoresPerCell = 4 ** (MAX_PRECISION - precision);
  // In the coarsest grid, opposite neighbors are the same cell.
  return Array.from(new Set(hashes), (hash) => [hash * scoresPerCell, (hash + 1) * scoresPerCell]);
}
