/** Geo commands, on sorted sets whose scores are geohashes. Arguments are checked in Redis's order. */

import { NEWER_COMMANDS_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import { bulk, fixedDoubleReply, NULL_ARRAY, type Reply } from '../../api/reply.js';
import { formatDouble } from '../../common/double.js';
import {
  type Area,
  coveringRanges,
  distance,
  distanceWithin,
  MAX_LATITUDE,
  MAX_LONGITUDE,
  METERS_PER_UNIT,
  type Point,
  type Polygon,
  toGeohashText,
  toPoint,
  toPolygon,
  toScore,
} from '../encodings/geohash.js';
import { parseDouble } from '../encodings/strtod.js';
import { sortSteps } from '../handler/budget.js';
import { CommandError, SYNTAX_ERROR } from '../handler/errors.js';
import type { Txn } from '../handler/txn.js';
import { arg, doubleArg, integerArg, optionToken } from '../spec/args.js';
import { type Args, type CommandSpec, flagsAndAcl, type Handler, KEY_SPECS } from '../spec/spec.js';
import { type ScoredMember, SortedSet, scorePosition, toScoredName } from '../types/sorted-set.js';
import { addEntries, openSortedSet, storeEntries } from './sorted-sets.js';

const BAD_UNIT = new CommandError('ERR unsupported unit provided. please use M, KM, FT, MI');
const NEGATIVE_RADIUS = new CommandError('ERR radius cannot be negative');
const NEGATIVE_BOX = new CommandError('ERR height or width cannot be negative');
const NO_SUCH_MEMBER = new CommandError('ERR could not decode requested zset member');
const BAD_COUNT = new CommandError('ERR COUNT must be > 0');
const ANY_WITHOUT_COUNT = new CommandError('ERR the ANY argument requires COUNT argument');
const BAD_VERTEX_COUNT = new CommandError('ERR invalid number of vertices');
const TOO_FEW_VERTICES = new CommandError('ERR GEOSEARCH BYPOLYGON must have at least 3 vertices');

/** The cost of decoding a member and computing its distance. */
const CANDIDATE_STEPS = 40;
/** The further cost of a member that matches. */
const MATCH_STEPS = 30;
/** The further cost of a member for each edge of a polygon. */
const EDGE_STEPS = 0.5;
/** The cost of formatting a distance, a hash or a pair of coordinates. */
const DETAIL_STEPS = 100;
/** The memory of a match, apart from the member's bytes. */
const MATCH_BYTES = 192;

/** Formats like C's `%f`. */
function formatDegrees(value: number): string {
  if (!Number.isFinite(value)) return formatDouble(value);
  if (Math.abs(value) >= 1e21) return `${BigInt(value)}.000000`;
  return (Object.is(value, -0) ? '-' : '') + value.toFixed(6);
}

function pointArgs(args: Args, index: number): Point {
  const [longitude, latitude] = [doubleArg(args, index), doubleArg(args, index + 1)];
  if (Math.abs(longitude) <= MAX_LONGITUDE && Math.abs(latitude) <= MAX_LATITUDE)
    return { longitude, latitude };
  const pair = [longitude, latitude].map(formatDegrees).join();
  throw new CommandError(`ERR invalid longitude,latitude pair ${pair}`, 'OUT_OF_RANGE');
}

/** Returns the unit's length in meters. */
function unitArg(args: Args, index: number): number {
  const meters = METERS_PER_UNIT[optionToken(args[index])];
  if (meters === undefined) throw BAD_UNIT;
  return meters;
}

function memberPoint(set: SortedSet, member: Uint8Array): Point | null {
  const score = set.score(member);
  return score === null ? null : toPoint(score);
}

const pointReply = ({ longitude, latitude }: Point): Reply =>
  [longitude, latitude].map(fixedDoubleReply);

/** Has four decimal places. Redis scales first, and rounds a tie to even. */
function distanceReply(length: number): Reply {
  const scaled = length * 1e4;
  const rounded = scaled % 2 === 0.5 ? Math.floor(scaled) : Math.round(scaled);
  return bulk((rounded / 1e4).toFixed(4));
}

const describeMembers =
  (describe: (point: Point) => Reply, missing: Reply): Handler =>
  (txn, args) => {
    const set = openSortedSet(txn, args);
    txn.charge(args.length * DETAIL_STEPS);
    const scores = set.scores(args.slice(1));
    return scores.map((score) => (score === null ? missing : describe(toPoint(score))));
  };

// Searches.

interface Shape extends Omit<Area, 'center'> {
  /** The meters per unit of the reported distances. */
  readonly unit: number;
}

interface Match extends ScoredMember {
  readonly meters: number;
}

/** What each option adds to a match, in the order of the reply. */
const DETAILS: Readonly<Record<string, (match: Match, unit: number) => Reply>> = {
  WITHDIST: ({ meters }, unit) => distanceReply(meters / unit),
  WITHHASH: ({ score }) => BigInt(Math.trunc(score)),
  WITHCOORD: ({ score }) => pointReply(toPoint(score)),
};

type Origin = 'FROMLONLAT' | 'FROMMEMBER';

/** How a command names the center, the shape and the destination. */
interface Syntax {
  readonly name: string;
  /** The option that its leading arguments stand for, followed by those of BYRADIUS. */
  readonly from?: Origin;
  readonly stores: boolean;
}

class Search {
  center: Point | undefined;
  shape: Shape | undefined;
  /** Takes the place of both the center and the shape. */
  polygon: Polygon | undefined;
  /** 1 for ascending distances, -1 for descending ones, and 0 for the order of the cells. */
  direction = 0;
  count = Infinity;
  /** Holds the options that take no arguments, and the one that gave the center. */
  readonly flags = new Set<string>();
}

const hasOrigin = ({ flags }: Search): boolean =>
  flags.has('FROMMEMBER') || flags.has('FROMLONLAT');

const lengthArg = (args: Args, index: number, name: string): number => {
  const value = parseDouble(arg(args, index));
  if (value === null) throw new CommandError(`ERR need numeric ${name}`, 'NOT_FLOAT');
  return value;
};

function circleArgs(args: Args, index: number): Shape {
  const radius = lengthArg(args, index, 'radius');
  if (radius < 0) throw NEGATIVE_RADIUS;
  const unit = unitArg(args, index + 1);
  return { isCircle: true, halfWidth: radius * unit, halfHeight: radius * unit, unit };
}

function boxArgs(args: Args, index: number): Shape {
  const [width, height] = [lengthArg(args, index, 'width'), lengthArg(args, index + 1, 'height')];
  if (width < 0 || height < 0) throw NEGATIVE_BOX;
  const unit = unitArg(args, index + 2);
  return { isCircle: false, halfWidth: (width * unit) / 2, halfHeight: (height * unit) / 2, unit };
}

/** Parses `count longitude latitude [longitude latitude ...]`. */
function polygonArgs(txn: Txn, args: Args, index: number): Polygon {
  txn.requireClusterVersion(NEWER_COMMANDS_CLUSTER_VERSION, 'BYPOLYGON');
  const count = integerArg(args, index, BAD_VERTEX_COUNT);
  if (count < -(2 ** 31) || count >= 2 ** 31) throw BAD_VERTEX_COUNT;
  if (count < 3 || index + 2 * count >= args.length) throw TOO_FEW_VERTICES;
  txn.charge(count * CANDIDATE_STEPS);
  return toPolygon(Array.from({ length: count }, (_, i) => pointArgs(args, index + 1 + 2 * i)));
}

/** Returns undefined if the whole set is missing, which makes the result empty. */
function centerArg(set: SortedSet, args: Args, index: number): Point | undefined {
  const point = memberPoint(set, arg(args, index));
  if (point === null && set.key.exists) throw NO_SUCH_MEMBER;
  return point ?? undefined;
}

/** The index of the first option. */
const optionsStart = ({ from, stores }: Syntax): number =>
  from === undefined ? 1 + Number(stores) : from === 'FROMLONLAT' ? 5 : 4;

/** Returns the index of the key after the last STORE or STOREDIST of GEORADIUS, or null. */
function storeIndex(args: Args, syntax: Syntax): number | null {
  let index: number | null = null;
  for (let i = optionsStart(syntax); i + 1 < args.length; i++)
    if (['STORE', 'STOREDIST'].includes(optionToken(args[i]))) index = ++i;
  return index;
}

function searchArgs(txn: Txn, set: SortedSet, args: Args, syntax: Syntax): Search {
  const { from, stores } = syntax;
  const search = new Search();
  const { flags } = search;
  const start = optionsStart(syntax);
  if (from === 'FROMLONLAT' || (from === 'FROMMEMBER' && set.key.exists)) {
    search.center = from === 'FROMLONLAT' ? pointArgs(args, 1) : centerArg(set, args, 1);
    search.shape = circleArgs(args, start - 2);
  }
  for (let i = start; i < args.length; i++) {
    const token = optionToken(args[i]);
    const remaining = args.length - 1 - i;
    if (token in DETAILS || token === 'ANY') flags.add(token);
    else if (token === 'ASC' || token === 'DESC') search.direction = token === 'ASC' ? 1 : -1;
    else if (token === 'COUNT') {
      search.count = integerArg(args, ++i);
      if (search.count < 1) throw BAD_COUNT;
    } else if (from !== undefined) {
      if (!stores || remaining < 1 || (token !== 'STORE' && token !== 'STOREDIST'))
        throw SYNTAX_ERROR;
      flags.delete('STOREDIST');
      flags.add(token);
      i++;
    } else if (token === 'STOREDIST' && stores) flags.add(token);
    else if (token === 'BYPOLYGON' && remaining >= 2 && !search.shape && !hasOrigin(search)) {
      search.polygon = polygonArgs(txn, args, i + 1);
      i += 1 + 2 * search.polygon.vertices.length;
    } else if (search.polygon !== undefined) throw SYNTAX_ERROR;
    else if (token === 'FROMMEMBER' && !flags.has('FROMLONLAT')) {
      search.center = centerArg(set, args, ++i);
      flags.add(token);
    } else if (token === 'FROMLONLAT' && remaining >= 2 && !flags.has('FROMMEMBER')) {
      search.center = pointArgs(args, i + 1);
      flags.add(token);
      i += 2;
    } else if (token === 'BYRADIUS' && remaining >= 2 && search.shape?.isCircle !== false) {
      search.shape = circleArgs(args, i + 1);
      i += 2;
    } else if (token === 'BYBOX' && remaining >= 3 && search.shape?.isCircle !== true) {
      search.shape = boxArgs(args, i + 1);
      i += 3;
    } else throw SYNTAX_ERROR;
  }
  return search;
}

function checkSearch(search: Search, { name, from }: Syntax, stores: boolean): void {
  const { flags, shape, polygon, count } = search;
  const exactlyOne = (choices: string) =>
    new CommandError(`ERR exactly one of ${choices} can be specified for ${name}`);
  if (stores && Object.keys(DETAILS).some((option) => flags.has(option))) {
    const subject = from === undefined ? 'GEOSEARCHSTORE' : 'STORE option in GEORADIUS';
    throw new CommandError(
      `ERR ${subject} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`,
    );
  }
  if (from === undefined && polygon === undefined) {
    if (!hasOrigin(search)) throw exactlyOne('FROMMEMBER or FROMLONLAT');
    if (shape === undefined) throw exactlyOne('BYRADIUS and BYBOX');
  }
  if (flags.has('ANY') && count === Infinity) throw ANY_WITHOUT_COUNT;
}

function findMatches(txn: Txn, set: SortedSet, search: Search): Match[] {
  const { center, shape, polygon, count, flags } = search;
  const area = polygon ?? (center && shape && { ...shape, center });
  if (area === undefined) return [];
  const candidateSteps = CANDIDATE_STEPS + Math.ceil((polygon?.vertices.length ?? 0) * EDGE_STEPS);
  const takesAny = flags.has('ANY');
  const direction = search.direction || Number(count < Infinity && !takesAny);
  const matches: Match[] = [];
  let bytes = 0;
  /** The distance of the last of the best `count` matches, once they have been sorted. */
  let cutoff: number | null = null;
  const keepBest = (): Match[] => {
    if (direction === 0) return matches;
    txn.charge(sortSteps(matches.length));
    matches.sort((a, b) => direction * (a.meters - b.meters));
    for (const { member } of matches.splice(count)) bytes -= MATCH_BYTES + member.length;
    return matches;
  };
  const hasEnough = (): boolean => takesAny && matches.length === count;
  const rankOf = (score: number): number => set.rank(scorePosition(score, 'before'));
  for (const [min, max] of coveringRanges(area)) {
    set.forEach(rankOf(min), rankOf(max), (score, readMember) => {
      txn.charge(candidateSteps);
      const meters = distanceWithin(area, toPoint(score));
      // A later match loses a tie, so one that is no better than the last of the best is never needed.
      if (meters === null || (cutoff !== null && direction * (meters - cutoff) >= 0)) return true;
      const member = readMember();
      matches.push({ member, score, meters });
      bytes += MATCH_BYTES + member.length;
      txn.charge(MATCH_STEPS);
      txn.checkSize(bytes);
      // This bounds the memory and the sorting by COUNT instead of by the area's population.
      if (matches.length > 4 * count) cutoff = (keepBest().at(-1) as Match).meters;
      return !hasEnough();
    });
    if (hasEnough()) break;
  }
  return keepBest();
}

const searchHandler =
  (syntax: Syntax): Handler =>
  (txn, args) => {
    const isSearchStore = syntax.stores && syntax.from === undefined;
    const set = new SortedSet(txn.key(arg(args, Number(isSearchStore))));
    const search = searchArgs(txn, set, args, syntax);
    const target = isSearchStore ? 0 : syntax.stores ? storeIndex(args, syntax) : null;
    checkSearch(search, syntax, target !== null);
    const matches = findMatches(txn, set, search);
    const { flags, shape: { unit } = { unit: 1 } } = search;
    if (target !== null) {
      const entries = matches.map(({ member, score, meters }) =>
        toScoredName({ member, score: flags.has('STOREDIST') ? meters / unit : score }),
      );
      const event = isSearchStore ? 'geosearchstore' : 'georadiusstore';
      return storeEntries(txn.key(arg(args, target)), entries, event);
    }
    const details = Object.entries(DETAILS).filter(([option]) => flags.has(option));
    if (details.length === 0) return matches.map(({ member }) => member);
    txn.charge(matches.length * details.length * DETAIL_STEPS);
    return matches.map((match) => [match.member, ...details.map(([, get]) => get(match, unit))]);
  };

const searchCommand = (syntax: Syntax) => ({
  name: syntax.name,
  ...flagsAndAcl('geo', syntax.stores ? 'write-denyoom' : 'read', 'slow'),
  complexity: 'O(log N + M) with M members in and around the area, plus sorting',
  handler: searchHandler(syntax),
});

/** Returns a GEORADIUS command and its read-only variant. */
function radiusCommands(name: string, from: Origin): CommandSpec[] {
  const syntax = { name, from, stores: true };
  const arity = -1 - optionsStart(syntax);
  return [
    {
      ...searchCommand(syntax),
      arity,
      keys: { ...KEY_SPECS.READ, otherKeyFlags: KEY_SPECS.OVERWRITE.flags },
      movableKeys: (args) => [0, storeIndex(args, syntax)].filter((index) => index !== null),
      since: '3.2.0',
      summary: `Returns or stores the members within a distance of a ${from === 'FROMMEMBER' ? 'member' : 'point'}.`,
    },
    {
      ...searchCommand({ name: `${name}_ro`, from, stores: false }),
      arity,
      keys: KEY_SPECS.READ,
      since: '3.2.10',
      summary: `${name.toUpperCase()} without STORE, served as a read.`,
    },
  ];
}

const WIDE_POLYGONS = 'BYPOLYGON also finds the members that Valkey misses in very wide polygons.';

const LOOKUP = {
  ...flagsAndAcl('geo', 'read', 'slow'),
  keys: KEY_SPECS.READ,
  since: '3.2.0',
  complexity: 'O(log N) per member',
};

export const GEO_COMMANDS: readonly CommandSpec[] = [
  {
    ...LOOKUP,
    name: 'geoadd',
    arity: -5,
    ...flagsAndAcl('geo', 'write-denyoom', 'slow'),
    keys: KEY_SPECS.UPDATE,
    summary: 'Sets the positions of members of a sorted set.',
    handler(txn, args) {
      const options = new Set<string>();
      let i = 1;
      while (['NX', 'XX', 'CH'].includes(optionToken(args[i]))) options.add(optionToken(args[i++]));
      if (
        i === args.length ||
        (args.length - i) % 3 !== 0 ||
        (options.has('NX') && options.has('XX'))
      )
        throw SYNTAX_ERROR;
      const entries: ScoredMember[] = [];
      for (; i < args.length; i += 3)
        entries.push({ score: toScore(pointArgs(args, i)), member: arg(args, i + 2) });
      return addEntries(openSortedSet(txn, args), entries, options);
    },
  },
  {
    ...LOOKUP,
    name: 'geodist',
    arity: -4,
    summary: 'Returns the distance between two members.',
    handler(txn, args) {
      if (args.length > 4) throw SYNTAX_ERROR;
      const unit = args.length === 4 ? unitArg(args, 3) : 1;
      const set = openSortedSet(txn, args);
      const [from, to] = [memberPoint(set, arg(args, 1)), memberPoint(set, arg(args, 2))];
      return from && to && distanceReply(distance(from, to) / unit);
    },
  },
  {
    ...LOOKUP,
    name: 'geohash',
    arity: -2,
    summary: 'Returns the positions of members as geohash strings.',
    handler: describeMembers((point) => bulk(toGeohashText(point)), null),
  },
  {
    ...LOOKUP,
    name: 'geopos',
    arity: -2,
    summary: 'Returns the longitudes and latitudes of members.',
    handler: describeMembers(pointReply, NULL_ARRAY),
  },
  ...radiusCommands('georadius', 'FROMLONLAT'),
  ...radiusCommands('georadiusbymember', 'FROMMEMBER'),
  {
    ...searchCommand({ name: 'geosearch', stores: false }),
    arity: -7,
    keys: KEY_SPECS.READ,
    since: '6.2.0',
    summary: 'Returns the members in a circle, a box or a polygon.',
    differs: WIDE_POLYGONS,
  },
  {
    ...searchCommand({ name: 'geosearchstore', stores: true }),
    arity: -8,
    keys: { ...KEY_SPECS.DESTINATION_AND_SOURCES, last: 2 },
    since: '6.2.0',
    summary: 'Stores the result of GEOSEARCH.',
    differs: WIDE_POLYGONS,
  },
];
