/**
 * The replica's side of Redis replication. Everything that a master sends goes to disk at once, so its
 * output buffer stays small however slowly rkv applies the data.
 *
 * @see https://redis.io/docs/latest/operate/oss_and_stack/management/replication/
 */
import { connect, isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { ReplyError } from 'ioredis';
import { sleepUnlessAborted } from '../../common/abort.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import type { MasterCheckpoint, Position } from './checkpoint.js';
import {
  hasHistory,
  inspectMaster,
  type MasterState,
  type RedisMaster,
  sourceError,
} from './redis-source.js';
import { SeekableFile } from './seekable-file.js';
import type { ReplicationSpool, SpooledStream } from './spool.js';

/** Redis's default `repl-timeout`. A master pings every 10 s. */
const SILENCE_TIMEOUT_MS = 60_000;
const ACK_INTERVAL_MS = 1000;
const RECONNECT_DELAY_MS = 250;
const LAG_RESOLUTION_MS = 100;
/** The newest Valkey whose RDB format rkv reads. */
const VALKEY_VERSION = '9.0.0';
const TRANSIENT_REFUSAL = /^-(LOADING|NOMASTERLINK|MASTERDOWN|BUSY|ERR BGSAVE|ERR max number)/;

/** Thrown when only a new copy of all keys can bring rkv up to date. The message is the reason. */
export class RecopyNeeded extends Error {}

/** A raw connection, since what follows PSYNC is not a reply that a client library could parse. */
class ReplicaSocket {
  readonly #master: RedisMaster;
  readonly #socket: Socket;
  readonly #chunks: AsyncIterator<Buffer>;
  #unread: Buffer = Buffer.alloc(0);

  constructor(master: RedisMaster) {
    const { host, port, usesTls, ca } = master;
    this.#master = master;
    this.#socket = usesTls
      ? connectTls({ host, port, ca, ...(isIP(host) === 0 && { servername: host }) })
      : connect({ host, port });
    // The iterator reports errors.
    this.#chunks = this.#socket.on('error', () => undefined)[Symbol.asyncIterator]();
  }

  send(...args: (string | number)[]): void {
    const bulks = args.map((arg) => `$${Buffer.byteLength(`${arg}`)}\r\n${arg}\r\n`);
    this.#socket.write(`*${args.length}\r\n${bulks.join('')}`);
  }

  /** @throws {RkvError} `UNREACHABLE` once the connection has ended. */
  async read(maxBytes = Infinity): Promise<Buffer> {
    if (this.#unread.length === 0) this.#unread = await this.#nextChunk();
    const bytes = this.#unread.subarray(0, maxBytes);
    this.#unread = this.#unread.subarray(bytes.length);
    return bytes;
  }

  /** Skips the line feeds that a master sends as keepalives while it prepares a snapshot. */
  async readLine(): Promise<string> {
    let line = '';
    while (!line.endsWith('\r\n')) line = `${line}${await this.read(1)}`.trimStart();
    return line.trimEnd();
  }

  /**
   * Requests the stream after `offset`, or a snapshot for the ID `?`. Returns the words of the reply.
   *
   * @param isRdbOnly - Asks the master not to buffer the commands that follow the snapshot.
   */
  async handshake(replicationId: string, offset: number, isRdbOnly = false): Promise<string[]> {
    const master = this.#master;
    if (master.username || master.password) {
      this.send('AUTH', master.username || 'default', master.password);
      const reply = await this.readLine();
      if (reply !== '+OK') throw sourceError(master, new ReplyError(reply.slice(1)));
    }
    // Valkey otherwise uses an old RDB format, and fails on field expiry. Redis rejects the option.
    this.send('REPLCONF', 'version', VALKEY_VERSION);
    await this.readLine();
    if (isRdbOnly) {
      // A master before Redis 6.2 rejects this, and still sends a snapshot.
      this.send('REPLCONF', 'rdb-only', 1);
      await this.readLine();
    }
    this.send('REPLCONF', 'capa', 'eof', 'capa', 'psync2');
    let reply = await this.readLine();
    if (reply === '+OK') {
      this.send('PSYNC', replicationId, replicationId === '?' ? -1 : offset + 1);
      reply = await this.readLine();
    }
    if (/^\+(FULLRESYNC|CONTINUE)[\w ]*$/.test(reply)) return reply.split(' ');
    if (TRANSIENT_REFUSAL.test(reply)) throw sourceError(master, new ReplyError(reply.slice(1)));
    throw new RkvError(
      'NOT_ALLOWED',
      `Redis at ${master.host}:${master.port} does not allow replication: ${reply.slice(1)}`,
      {
        hint: 'allow PSYNC and REPLCONF, or stop the writes and import offline: rkv import dump.rdb',
      },
    );
  }

  /**
   * Appends the RDB file that follows `+FULLRESYNC` to an empty `file`.
   *
   * @param onProgress - Gets the size of the snapshot. A diskless master does not announce it, and it is
   *   then infinite until the end.
   */
  async readSnapshot(file: SeekableFile, onProgress: (size: number) => void): Promise<void> {
    const header = await this.readLine();
    const [, announced, endMarker = ''] = /^\$(?:(\d+)|EOF:(.+))$/.exec(header) ?? [];
    if (!announced && !endMarker) throw sourceError(this.#master, new ReplyError(header));
    const size = Number(announced ?? Infinity);
    // Nothing follows the marker until the first ACK. The RDB reader ignores it.
    const tail = () => file.subarray(Math.max(0, file.length - endMarker.length), file.length);
    while (announced ? file.length < size : tail().toString() !== endMarker) {
      onProgress(size);
      file.append(await this.read(size - file.length));
    }
    onProgress(file.length);
  }

  close(reason = 'the connection was closed'): void {
    this.#socket.destroy(new Error(reason));
  }

  async #nextChunk(): Promise<Buffer> {
    const timer = setTimeout(() => this.close('the master is silent'), SILENCE_TIMEOUT_MS);
    try {
      const { done, value } = await this.#chunks.next();
      if (done) throw new Error('the master closed the connection');
      return value;
    } catch (error) {
      throw sourceError(this.#master, error as Error);
    } finally {
      clearTimeout(timer);
    }
  }
}

/**
 * Yields a master's backlog from `start` up to its current offset.
 *
 * @throws {RecopyNeeded} If the master no longer has it.
 */
export async function* readBacklog(master: RedisMaster, start: Position) {
  const state = await inspectMaster(master);
  const end = state.offset;
  const gone = new RecopyNeeded('its backlog no longer has the stream');
  // A PSYNC would then make the master fork.
  if (start.offset < state.backlogStart || !hasHistory(state, start.replicationId, start.offset))
    throw gone;
  const socket = new ReplicaSocket(master);
  try {
    const [kind] = await socket.handshake(start.replicationId, start.offset);
    if (kind !== '+CONTINUE') throw gone;
    for (let { offset } = start; offset < end;) {
      const bytes = await socket.read(end - offset);
      offset += bytes.length;
      yield bytes;
    }
  } finally {
    socket.close();
  }
}

/**
 * Makes a master fork, and appends its snapshot to an empty `file`. See `ReplicaSocket.readSnapshot`.
 *
 * @throws {RkvError} `NOT_ALLOWED` if the master refuses replication.
 */
export async function downloadSnapshot(
  master: RedisMaster,
  file: SeekableFile,
  onProgress: (size: number) => void,
): Promise<void> {
  const socket = new ReplicaSocket(master);
  try {
    await socket.handshake('?', 0, true);
    await socket.readSnapshot(file, onProgress);
  } finally {
    socket.close();
  }
}

interface LinkOptions {
  readonly spool: ReplicationSpool;
  /** The master's number in the spool. */
  readonly index: number;
  readonly slots: string;
  readonly warn: (message: string) => void;
}

/** Receives the snapshot and the command stream of one master, and of its successors. */
export class ReplicationLink {
  /** The master's state just before it sent a snapshot. */
  origin: MasterState | null = null;
  state: 'connecting' | 'receiving' | 'streaming' = 'connecting';
  /** `?` until a master has agreed to send a snapshot. */
  replicationId: string;
  /** The RDB file of a full resynchronization. */
  snapshot: { readonly length: number } | null = null;
  /** A diskless master does not announce the size, which is then infinite until the end. */
  snapshotBytes = Infinity;
  isRedis6: boolean;
  isValkey: boolean;
  keepsEmptyDocuments: boolean;
  readonly #options: LinkOptions;
  /** Null until the first `redirect`. */
  #master: RedisMaster | null = null;
  #stream: SpooledStream | null = null;
  #socket: ReplicaSocket | null = null;
  #appliedOffset: number;
  /** The master's offset when the link connected. The commands before it have an unknown age. */
  #backlogEnd = 0;
  /** For measuring lag: the commands after `offset` arrived no earlier than `at`, in Unix milliseconds. */
  readonly #arrivals: { offset: number; at: number }[];

  /** @param start - Where to resume, and the time of that position. Null requests a snapshot. */
  constructor(start: (MasterCheckpoint & { at: number }) | null, options: LinkOptions) {
    this.#options = options;
    this.#stream = start && options.spool.openStream(options.index, start);
    this.replicationId = this.#stream?.end.replicationId ?? '?';
    this.isRedis6 = start?.isRedis6 ?? false;
    this.isValkey = start?.isValkey ?? false;
    this.keepsEmptyDocuments = start?.keepsEmptyDocuments ?? false;
    this.#appliedOffset = start?.offset ?? 0;
    this.#arrivals = [start ?? { offset: 0, at: Date.now() }];
  }

  /** Whether no snapshot is outstanding. Only then is there a stream of `commands`. */
  get hasStream(): boolean {
    return this.#stream !== null;
  }

  get commands(): SpooledStream {
    return this.#stream as SpooledStream;
  }

  get #receivedOffset(): number {
    return this.#stream?.end.offset ?? this.#appliedOffset;
  }

  /** What rkv has applied. A promoted replica shares the earlier offsets, so the latest ID is valid. */
  get position(): Position {
    const { replicationId } = this;
    return { slots: this.#options.slots, replicationId, offset: this.#appliedOffset };
  }

  /** The address of the current master, once it is known. */
  get server(): MasterCheckpoint['server'] {
    return this.#master ? { host: this.#master.host, port: this.#master.port } : undefined;
  }

  get lagBytes(): number {
    return Math.max(this.#receivedOffset, this.#backlogEnd) - this.#appliedOffset;
  }

  /** The master's writes up to this time, in Unix milliseconds, have been applied. */
  get appliedUntil(): number {
    if (this.state === 'streaming' && this.lagBytes === 0) return Date.now();
    return this.#arrivals[0]?.at as number;
  }

  /** Records that rkv has committed the stream up to `offset`, and tells the master. */
  acknowledge(offset = this.#appliedOffset): void {
    this.#appliedOffset = offset;
    this.#stream?.release(offset);
    while ((this.#arrivals[1]?.offset ?? Infinity) <= offset) this.#arrivals.shift();
    if (this.state === 'streaming') this.#socket?.send('REPLCONF', 'ACK', offset);
  }

  /** Switches to `master` if it is a new one, since a deposed master may stay connected. */
  redirect(master: RedisMaster): void {
    if (master.host === this.#master?.host && master.port === this.#master.port) return;
    this.#master = master;
    this.#socket?.close(`the master is now ${master.host}:${master.port}`);
  }

  /**
   * Receives and reconnects until `signal` aborts. Call `close` then.
   *
   * @throws {RecopyNeeded} If the stream cannot be resumed.
   * @throws {RkvError} `NOT_ALLOWED`, or an error of the spool.
   */
  async run(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => this.#socket?.close());
    while (!signal.aborted) {
      const heartbeat = setInterval(() => this.acknowledge(), ACK_INTERVAL_MS);
      try {
        await this.#replicate(signal);
      } catch (error) {
        const { code, message } = toRkvError(error);
        if (signal.aborted) return;
        if (code !== 'UNREACHABLE' && code !== 'CONFLICT') throw error;
        if (this.state === 'receiving') throw new RecopyNeeded(message);
        this.#options.warn(`${message}; reconnecting`);
      } finally {
        clearInterval(heartbeat);
        this.#socket?.close();
      }
      this.state = 'connecting';
      await sleepUnlessAborted(RECONNECT_DELAY_MS, signal);
    }
  }

  close(): void {
    this.#stream?.close();
  }

  async #replicate(signal: AbortSignal): Promise<void> {
    const master = this.#master;
    if (master === null) return;
    const state = await inspectMaster(master);
    const { address, offset, majorVersion } = state;
    if (signal.aborted || master !== this.#master) return;
    // A PSYNC would only make the master fork.
    if (this.hasStream && !hasHistory(state, this.replicationId, this.#receivedOffset))
      throw new RecopyNeeded(`Redis at ${address} has another replication history`);
    const overrun = new RecopyNeeded(
      `Redis at ${address} cannot resume the stream: its repl-backlog-size is too small`,
    );
    if (this.hasStream && this.#receivedOffset < state.backlogStart) throw overrun;
    const socket = new ReplicaSocket(master);
    this.#socket = socket;
    const [kind, replicationId = this.replicationId, start] = await socket.handshake(
      this.replicationId,
      this.#receivedOffset,
    );
    if (kind === '+FULLRESYNC' && this.replicationId !== '?') throw overrun;
    this.replicationId = replicationId;
    this.isRedis6 = majorVersion < 7;
    this.isValkey = state.isValkey;
    // Every Valkey reports itself as Redis 7.2.
    this.keepsEmptyDocuments = majorVersion < 8;
    this.#backlogEnd = offset;
    if (kind === '+FULLRESYNC') {
      const { spool, index } = this.#options;
      this.#appliedOffset = Number(start);
      this.origin = state;
      const file = new SeekableFile(spool.path(index, 'rdb'), 'create');
      await this.#receiveSnapshot(socket, file).finally(() => file.close());
      if (signal.aborted) return;
      this.#stream = spool.openStream(index, this.position);
      // The master has buffered the commands since the snapshot began.
      this.#backlogEnd = (await inspectMaster(master).catch(() => ({ offset }))).offset;
    }
    this.state = 'streaming';
    this.acknowledge();
    for (let bytes = await socket.read(); !signal.aborted; bytes = await socket.read())
      this.#receive(bytes);
  }

  async #receiveSnapshot(socket: ReplicaSocket, file: SeekableFile): Promise<void> {
    this.snapshot = file;
    this.state = 'receiving';
    await socket.readSnapshot(file, (size) => {
      this.snapshotBytes = size;
    });
    await file.sync();
  }

  #receive(bytes: Buffer): void {
    const arrival = { offset: this.#receivedOffset, at: Date.now() };
    const sinceLastMs = arrival.at - (this.#arrivals.at(-1)?.at as number);
    if (this.lagBytes === 0) this.#arrivals.splice(0, Infinity, arrival);
    else if (arrival.offset >= this.#backlogEnd && sinceLastMs >= LAG_RESOLUTION_MS)
      this.#arrivals.push(arrival);
    this.commands.append(bytes, this.replicationId);
  }
}
