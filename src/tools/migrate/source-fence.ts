/**
 * Makes Redis answer every write with NOREPLICAS after a cutover, by setting `min-replicas-to-write` to
 * more replicas than it can have.
 *
 * The fence is added to the setting's value. Each server thus records its own original settings, and any
 * later command can lift the fence of one that has died. A fence is *pending* during the cutover. Once
 * rkv is open it becomes *final*, and only the operator lifts it. As `min-replicas-to-write` and
 * `min-replicas-max-lag`:
 *
 * | Original | Pending        | Final          |
 * |----------|----------------|----------------|
 * | 1, 7     | 758000001, 7   | 760000001, 7   |
 * | 0, 0     | 759000000, 10  | 761000000, 10  |
 *
 * @see docs/internals/cutover.md
 */
import { toPairs } from '../../api/reply.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import { MAX_SOURCE_TIMEOUT_MS } from './checkpoint.js';
import {
  countKeys,
  type RedisConnection,
  type RedisMaster,
  type RedisOptions,
  withRedis,
} from './redis-source.js';

const MIN_REPLICAS = 'min-replicas-to-write';
const MAX_LAG = 'min-replicas-max-lag';
/**
 * Original values are below this, since no master has so many replicas. An operator who has set a higher
 * one has fenced the server already, and rkv leaves that alone.
 */
const MAX_ORIGINAL = 1_000_000;
/** Arbitrary, so that an operator is unlikely to have chosen it. */
const FENCE = 758 * MAX_ORIGINAL;
/** Redis ignores `MIN_REPLICAS` while `MAX_LAG` is 0. This fence says that the lag was 0, and must be restored. */
const FENCE_AND_LAG = FENCE + MAX_ORIGINAL;
/** Added to either fence to make it final. */
const FINAL = 2 * MAX_ORIGINAL;
const DEFAULT_LAG_SECONDS = 10;

/** `force` fences what it can, even where that is not safe. `off` leaves Redis's configuration alone. */
export type FenceMode = 'on' | 'force' | 'off';

export interface FencedServer {
  readonly host: string;
  readonly port: number;
  /** Whether its configuration file has the fence. Otherwise a restart lifts it. */
  readonly isSaved: boolean;
  /** Shell commands that make it accept writes again, in order. None if the operator had fenced it. */
  readonly undo: readonly string[];
}

interface Settings {
  readonly minReplicas: number;
  readonly maxLag: number;
}

interface Server {
  readonly options: RedisOptions;
  readonly isMaster: boolean;
  /** As they were when the server was found. */
  readonly settings: Settings;
}

type Change = readonly [name: string, value: number];

const addressOf = ({ host, port }: RedisOptions): string => `${host}:${port}`;
const hasPendingFence = ({ minReplicas }: Settings): boolean =>
  minReplicas >= FENCE && minReplicas < FENCE + FINAL;
const hasFinalFence = ({ minReplicas }: Settings): boolean =>
  minReplicas >= FENCE + FINAL && minReplicas < FENCE + 2 * FINAL;
const hasFence = (settings: Settings): boolean =>
  hasPendingFence(settings) || hasFinalFence(settings);
const hasOperatorsFence = (settings: Settings): boolean =>
  settings.minReplicas >= MAX_ORIGINAL && !hasFence(settings);
const refusesWrites = ({ minReplicas, maxLag }: Settings): boolean =>
  minReplicas >= MAX_ORIGINAL && maxLag > 0;

/** The first change records how to undo the second, in case this process dies between them. */
function changesToRaise(settings: Settings): Change[] {
  if (refusesWrites(settings)) return [];
  const { minReplicas, maxLag } = settings;
  const original = minReplicas % MAX_ORIGINAL;
  if (maxLag > 0) return [[MIN_REPLICAS, FENCE + original]];
  return [
    [MIN_REPLICAS, FENCE_AND_LAG + original],
    [MAX_LAG, DEFAULT_LAG_SECONDS],
  ];
}

const changesToFinalize = (settings: Settings): Change[] =>
  hasPendingFence(settings) ? [[MIN_REPLICAS, settings.minReplicas + FINAL]] : [];

/** Gives the same result for the settings before and after the other changes. */
function changesToLift(settings: Settings): Change[] {
  if (hasOperatorsFence(settings)) return [];
  const { minReplicas, maxLag } = settings;
  const original: Change = [MIN_REPLICAS, minReplicas % MAX_ORIGINAL];
  const pending = hasFinalFence(settings) ? minReplicas - FINAL : minReplicas;
  return maxLag === 0 || pending >= FENCE_AND_LAG ? [[MAX_LAG, 0], original] : [original];
}

async function readSettings({ call }: RedisConnection): Promise<Settings> {
  const fields = await call<Buffer[]>('CONFIG', 'GET', 'min-replicas-*');
  const values = Object.fromEntries(toPairs(fields.map(String)));
  if (values[MIN_REPLICAS] === undefined || values[MAX_LAG] === undefined)
    throw new RkvError('UNKNOWN_COMMAND', `the server has no setting ${MIN_REPLICAS}`);
  const settings = { minReplicas: Number(values[MIN_REPLICAS]), maxLag: Number(values[MAX_LAG]) };
  if (hasOperatorsFence(settings) && !refusesWrites(settings))
    throw new RkvError('CONFLICT', `${MIN_REPLICAS} is too high to be restored afterward`);
  return settings;
}

const reconfigure = ({ options }: Server, plan: (settings: Settings) => Change[]): Promise<void> =>
  withRedis(options, async (connection) => {
    for (const [name, value] of plan(await readSettings(connection)))
      await connection.call('CONFIG', 'SET', name, value);
  });

/** Lists the replicas in `INFO replication`. The connection of `rkv migrate follow` has port 0, and is left out. */
function replicasOf(server: RedisOptions, info: Record<string, string | undefined>) {
  const timeoutMs = Math.min(server.timeoutMs, MAX_SOURCE_TIMEOUT_MS);
  return Object.values(info).flatMap((value): RedisOptions[] => {
    const [, host, port] = /^ip=([^,]+),port=([1-9]\d*),/.exec(value ?? '') ?? [];
    return host === undefined ? [] : [{ ...server, host, port: Number(port), timeoutMs }];
  });
}

/** Finds the masters and their replicas, and the reasons why some of them cannot be fenced. */
async function findServers(masters: readonly RedisMaster[]) {
  const servers: Server[] = [];
  const masterErrors: RkvError[] = [];
  const replicaErrors: string[] = [];
  const seen = new Set<string>();
  /** @param replicationId - That of the server which has listed this one. Null for a master. */
  const visit = async (options: RedisOptions, replicationId: string | null): Promise<void> => {
    if (seen.has(addressOf(options))) return;
    seen.add(addressOf(options));
    const isMaster = replicationId === null;
    try {
      const info = await withRedis(options, async (connection) => {
        const info = await connection.info('replication');
        // Behind NAT, the address that a master lists may be that of an unrelated server.
        if (!isMaster && info.master_replid !== replicationId)
          throw new RkvError('CONFLICT', 'the server there has another replication history');
        const settings = await readSettings(connection);
        servers.push({ options, isMaster, settings });
        return info;
      });
      for (const replica of replicasOf(options, info))
        await visit(replica, `${info.master_replid}`);
    } catch (thrown) {
      const error = toRkvError(thrown);
      if (isMaster) masterErrors.push(error);
      else replicaErrors.push(replicaObjection(options, error));
    }
  };
  for (const master of masters) await visit(master, null);
  return { servers, masterErrors, replicaErrors };
}

const replicaObjection = (replica: RedisOptions, { message }: RkvError): string =>
  `the replica ${addressOf(replica)} would accept writes after a failover (${message})`;

/** Lists why a fence on this master would harm other applications, or would not hold. */
async function findObjections(connection: RedisConnection, followedDatabase: number | null) {
  const objections: string[] = [];
  const version = `${(await connection.info('server')).redis_version}`;
  if (Number.parseInt(version, 10) < 7)
    objections.push(`the scripts of Redis ${version} could still write`);
  const clients = await connection.call('CLIENT', 'LIST').then(String, (error: RkvError) => {
    if (error.code === 'UNREACHABLE') throw error;
    objections.push('CLIENT LIST is refused, so Sentinels and other applications cannot be seen');
    return '';
  });
  if (/ name=sentinel-\w+-(cmd|pubsub) /.test(clients)) objections.push(SENTINEL_OBJECTION);
  if (followedDatabase === null) return objections;
  const used = new Set((await countKeys(connection, null)).map(({ database }) => database));
  // An empty queue has no keys. Every connection starts in database 0, so there only a blocked one counts.
  for (const [, flags, database] of clients.matchAll(/ flags=(\S+).*? db=(\d+)/g))
    if (database !== '0' || flags?.includes('b')) used.add(Number(database));
  used.delete(followedDatabase);
  if (used.size > 0)
    objections.push(
      `it would also stop the writes to database ${[...used].join(', ')}, which rkv does not follow`,
    );
  return objections;
}

const SENTINEL_OBJECTION = 'Sentinel manages it, and may promote a server that is not fenced';

function cannotFence(error: RkvError): RkvError {
  if (error.code === 'UNREACHABLE') return error;
  return new RkvError('CONFLICT', `cannot make Redis refuse writes: ${error.message}`, {
    hint: 'allow CONFIG, or make sure that no client can write to Redis, and add --no-fence',
  });
}

/** Makes a server's fence final, and saves it to the configuration file if there is one. */
async function finalizeServer(server: Server): Promise<FencedServer> {
  const { options, settings } = server;
  const saving = async (): Promise<void> => {
    // A concurrent cutover that failed may have lifted the fence.
    await reconfigure(server, changesToRaise);
    await reconfigure(server, changesToFinalize);
    await withRedis(options, ({ call }) => call('CONFIG', 'REWRITE'));
  };
  const isSaved = await saving().then(
    () => true,
    () => false,
  );
  const undo = undoCommands(options, settings, isSaved);
  return { host: options.host, port: options.port, isSaved, undo };
}

const shellWord = (word: string): string =>
  /^[\w.:@/-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

/** The commands ask for the password, and never contain it. */
function undoCommands(server: RedisOptions, settings: Settings, isSaved: boolean): string[] {
  const commands = changesToLift(settings).map(([name, value]) => `CONFIG SET ${name} ${value}`);
  if (isSaved && commands.length > 0) commands.push('CONFIG REWRITE');
  const words = ['redis-cli', '-h', server.host, '-p', `${server.port}`];
  if (server.usesTls) words.push('--tls');
  if (server.caFile) words.push('--cacert', server.caFile);
  if (server.username) words.push('--user', server.username);
  if (server.password) words.push('--askpass');
  return commands.map((command) => `${words.map(shellWord).join(' ')} ${command}`);
}

async function liftAll(servers: Iterable<Server>): Promise<boolean> {
  const lifts = Array.from(servers, (server) =>
    reconfigure(server, (settings) => (hasPendingFence(settings) ? changesToLift(settings) : [])),
  );
  return (await Promise.allSettled(lifts)).every(({ status }) => status === 'fulfilled');
}

/** The fence of one cutover. Every method may be repeated. */
export class SourceFence {
  readonly #source: RedisOptions;
  readonly #isForced: boolean;
  /** What the latest `prepare` has found. */
  #servers: readonly Server[] = [];
  /** The servers that may have a fence, by address. A failover can remove one from `#servers`. */
  readonly #fenced = new Map<string, Server>();

  constructor(source: RedisOptions, mode: Exclude<FenceMode, 'off'>) {
    this.#source = source;
    this.#isForced = mode === 'force';
  }

  /**
   * Finds the servers to fence, and changes nothing.
   *
   * @throws {RkvError} `CONFLICT` if they cannot be fenced, or not safely. `UNREACHABLE`.
   */
  async prepare(masters: readonly RedisMaster[]): Promise<void> {
    const { servers, masterErrors, replicaErrors } = await findServers(masters);
    // An earlier command may have died with its fence in place.
    for (const server of servers) if (hasPendingFence(server.settings)) this.#remember(server);
    if (masterErrors[0]) throw cannotFence(masterErrors[0]);
    const objections = new Set(replicaErrors);
    if (this.#source.sentinel) objections.add(SENTINEL_OBJECTION);
    const ready: Server[] = [];
    for (const server of servers)
      try {
        // Setting the current value proves that CONFIG SET is allowed.
        await reconfigure(server, ({ maxLag }) => [[MAX_LAG, maxLag]]);
        ready.push(server);
      } catch (error) {
        if (server.isMaster) throw cannotFence(toRkvError(error));
        objections.add(replicaObjection(server.options, toRkvError(error)));
      }
    const { database } = this.#source;
    for (const master of masters)
      for (const objection of await withRedis(master, (each) => findObjections(each, database)))
        objections.add(objection);
    if (objections.size > 0 && !this.#isForced)
      throw new RkvError(
        'CONFLICT',
        `cannot safely make Redis refuse writes: ${[...objections].join('; ')}`,
        {
          hint: 'make sure that no client will write to the migrated data, and add --force-fence to fence Redis all the same, or --no-fence to leave it writable',
        },
      );
    this.#servers = ready;
  }

  /** Once this returns, the prepared servers acknowledge no more writes. */
  async raise(): Promise<void> {
    for (const server of this.#servers) {
      this.#remember(server);
      await reconfigure(server, changesToRaise);
    }
  }

  /** Returns whether every server accepts writes as it did before. */
  lift(): Promise<boolean> {
    return liftAll(this.#fenced.values());
  }

  /** Whether `lift` has anything to do. */
  get mayBeRaised(): boolean {
    return this.#fenced.size > 0;
  }

  /** Makes the fence final and saves it, once rkv is open. A server that is already shut down counts as not saved. */
  finalize(): Promise<FencedServer[]> {
    return Promise.all(this.#servers.map(finalizeServer));
  }

  #remember(server: Server): void {
    this.#fenced.set(addressOf(server.options), server);
  }
}

/** Saves the fence that an earlier command has raised. Returns null if a master accepts writes. */
export async function finalizeEarlierFence(
  masters: readonly RedisMaster[],
): Promise<FencedServer[] | null> {
  const { servers, masterErrors } = await findServers(masters);
  const isRaised = ({ settings }: Server): boolean => refusesWrites(settings);
  if (masterErrors.some(({ code }) => code !== 'UNREACHABLE')) return null;
  if (servers.some((server) => server.isMaster && !isRaised(server))) return null;
  return Promise.all(servers.filter(isRaised).map(finalizeServer));
}

/** Says how to lift the fence of an earlier cutover. Returns null unless a master is known to have one. */
export async function describeEarlierFence(
  masters: readonly RedisMaster[],
): Promise<string | null> {
  const checks = masters.map((master) =>
    withRedis(master, readSettings).then(hasFence, () => false),
  );
  if (!(await Promise.all(checks)).includes(true)) return null;
  const undo: string[] = [];
  for (const { options, settings } of (await findServers(masters)).servers) {
    if (!hasFence(settings)) continue;
    const { config_file: file } = await withRedis(options, (server) => server.info('server'));
    undo.push(...undoCommands(options, settings, Boolean(file)));
  }
  return `Redis refuses writes since an earlier cutover; to undo that, run: ${undo.join('; ')}`;
}

/** Lifts the fence of an unfinished cutover. Returns false if some of it may remain. */
export async function liftEarlierFence(masters: readonly RedisMaster[]): Promise<boolean> {
  const { servers, masterErrors } = await findServers(masters);
  const isLifted = await liftAll(servers.filter(({ settings }) => hasPendingFence(settings)));
  // A master that forbids CONFIG has never been fenced.
  return isLifted && masterErrors.every(({ code }) => code !== 'UNREACHABLE');
}
