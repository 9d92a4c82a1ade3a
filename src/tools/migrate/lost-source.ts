/** Finds out what a cutover without the source would leave behind. */
import { RkvError, toRkvError } from '../../common/errors.js';
import type { Caveats, Checkpoint, Position } from './checkpoint.js';
import {
  countKeys,
  findMasters,
  NO_CONNECTION,
  type RedisOptions,
  withRedis,
} from './redis-source.js';
import { findSpool } from './spool.js';

/** What rkv has after a cutover without the source. */
export interface Salvage extends Caveats {
  /** When every master was last heard from, in Unix milliseconds. Null if unknown. */
  readonly receivedUntil: number | null;
  /** rkv lacks the writes after these positions. */
  readonly masters: readonly Pick<Position, 'replicationId' | 'offset'>[];
  /** An earlier command had decided the cutover, so this one applied nothing. */
  readonly alreadyCutOver: boolean;
  /** Why rkv may lack data that was received, or that a master still has. */
  readonly problems: readonly string[];
}

export interface Problem {
  readonly message: string;
  readonly remedy: string;
}

export function refusal(problems: readonly Problem[]): RkvError {
  const remedies = [...new Set(problems.map(({ remedy }) => remedy))].join('; ');
  return new RkvError('CONFLICT', problems.map(({ message }) => message).join('; '), {
    hint: `${remedies}; or add --allow-incomplete to open rkv with what it has`,
  });
}

export function spoolProblems(checkpoint: Checkpoint | null, directory: string): Problem[] {
  if (checkpoint === null || (checkpoint.phase === 'copying' && !checkpoint.candidate))
    return [
      {
        message: 'rkv has not received a complete snapshot',
        remedy: 'rkv migrate abort --without-source',
      },
    ];
  const { spool } = checkpoint.candidate ?? checkpoint;
  if (findSpool(spool, directory)) return [];
  const data =
    checkpoint.phase !== 'following'
      ? 'the copy is unfinished, and any number of keys'
      : 'received writes';
  const place = spool ? `${spool.path} on ${spool.host}` : 'the memory of the importer';
  const remedy = 'run this on that machine, or with --spool-dir if the spool has moved';
  return [{ message: `${data} may be only in ${place}`, remedy }];
}

/**
 * Lists the masters that may still have data. A Redis Cluster can lose just one master, and a server
 * that restarts from its AOF loses its replication history but not its keys.
 */
export async function findSurvivors(
  seed: RedisOptions,
  checkpoint: Checkpoint | null,
): Promise<Problem[]> {
  const servers = await findMasters(seed).catch(
    () => checkpoint?.masters.map(({ server }) => ({ ...seed, ...server })) ?? [],
  );
  const remedy = 'follow it again if it has the right data, and otherwise shut it down';
  const probes = servers.map(async (server): Promise<Problem[]> => {
    try {
      const databases = await withRedis(server, async (connection) => {
        // Unlike INFO, DBSIZE fails while the server is still loading its data.
        await connection.call('DBSIZE');
        return countKeys(connection, seed.database);
      });
      const keys = databases.reduce((sum, database) => sum + database.keys, 0);
      const message = `Redis at ${server.host}:${server.port} is up, and its key count is ${keys}`;
      return keys === 0 ? [] : [{ message, remedy }];
    } catch (error) {
      const { message, details } = toRkvError(error);
      return NO_CONNECTION.test(message) ? [] : [{ message, remedy: details.hint ?? remedy }];
    }
  });
  return (await Promise.all(probes)).flat();
}
