/** Wires up one runtime node: storage, peer admission, bootstrap and request forwarding. */
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { deserialize, serialize } from 'node:v8';
import { MAX_VALUE_BYTES } from '../api/limits.js';
import { isStaleCopy, PeerRejections } from '../cluster/membership/peer-validator.js';
import { isLoopback } from '../common/address.js';
import { must } from '../common/assert.js';
import { systemClock } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import { createPrng } from '../common/prng.js';
import { type MonoMs, monoMs } from '../common/time.js';
import { FailureSignal, toNodeError } from '../node/errors.js';
import { openGrpcTransport } from '../rpc/transport/grpc-transport.js';
import { DEFAULT_TRANSPORT_LIMITS } from '../rpc/transport/options.js';
import {
  CallError,
  type PeerHello,
  type RefusalReason,
  type Transport,
  type TransportHandler,
} from '../rpc/transport/transport.js';
import { type NodeId, nodeId, replicaId } from '../shard/ids.js';
import { encodeValue } from './codec.js';
import { type Outcome, RuntimeReplica } from './replica.js';
import {
  openDiskStorage,
  openMemoryStorage,
  type RuntimeStorage,
  type Snapshot,
  type StorageOptions,
} from './storage.js';
import type { RaftNode, RaftNodeOptions, RaftNodeStatus, RequestOptions } from './types.js';

const DEFAULT_TIMEOUT_MS = 5000;
const DEFAULT_SNAPSHOT_ENTRIES = 10_000;
const DEFAULT_RETAINED_LOG_BYTES = 16 * 1024 * 1024;
const RETRY_DELAY_MS = 25;
/** The only peer RPC: a follower forwards a command to the leader. */
const PROPOSE_METHOD = 1;
/** The forwarding node enforces the deadline of a forwarded command. */
const NO_DEADLINE = monoMs(Number.POSITIVE_INFINITY);

/**
 * Starts one member of a Raft group, and resolves once it is listening. A new group forms when all
 * of its members are running; after that, a majority is enough.
 *
 * @throws {RkvError} `USAGE` for invalid options; `PORT_TAKEN`; `IN_USE`, `WRONG_IDENTITY` or
 *   `CORRUPT` if the directory cannot be used.
 */
export async function startRaftNode<Command, Result>(
  options: RaftNodeOptions<Command, Result>,
): Promise<RaftNode<Command, Result>> {
  const members = validateOptions(options);
  const failure = new FailureSignal();
  const retainedLogBytes = options.retainedLogBytes ?? DEFAULT_RETAINED_LOG_BYTES;
  const storageOptions = { self: nodeId(options.id), members, failure, retainedLogBytes };
  let node: RuntimeNode<Command, Result> | undefined;
  try {
    const { storage, snapshot } = await (options.storage === 'memory'
      ? openMemoryStorage(storageOptions)
      : openDiskStorage(options.storage.dir, storageOptions));
    node = new RuntimeNode({ ...storageOptions, storage });
    await node.start(options, snapshot);
    return node;
  } catch (error) {
    await node?.stop();
    throw toNodeError(error);
  }
}

function checkUsage(condition: boolean, message: string): void {
  if (!condition) throw new RkvError('USAGE', message);
}

/** Returns the members in ID order. */
function validateOptions(options: RaftNodeOptions<unknown, unknown>): Map<NodeId, string> {
  const members = new Map<NodeId, string>();
  for (const [id, address] of Object.entries(options.members ?? {})) {
    checkUsage(
      /^[1-9]\d*$/.test(id) && Number(id) <= 65_535,
      `member ID '${id}' must be 1 to 65535`,
    );
    checkUsage(/^\S+:\d+$/.test(address), `the address of member ${id} must be host:port`);
    members.set(nodeId(Number(id)), address);
  }
  const { id, storage, stateMachine, snapshotEntries = 1, retainedLogBytes = 0 } = options;
  checkUsage(members.has(id as NodeId), `id ${id} is not listed in members`);
  const listen = options.listen ?? must(members.get(id as NodeId), 'own address');
  checkUsage(
    isLoopback(listen) || options.insecureListen === true,
    `${listen} is not a loopback address, and peers are not authenticated; on a trusted network, set insecureListen: true`,
  );
  checkUsage(storage === 'memory' || Boolean(storage?.dir), "storage must be 'memory' or { dir }");
  checkUsage(snapshotEntries >= 1, 'snapshotEntries must be at least 1');
  checkUsage(retainedLogBytes >= 0, 'retainedLogBytes must not be negative');
  for (const method of ['apply', 'snapshot', 'restore'] as const) {
    checkUsage(
      typeof stateMachine?.[method] === 'function',
      `stateMachine.${method} must be a function`,
    );
  }
  return members;
}

function deadlineFor({ timeoutMs = DEFAULT_TIMEOUT_MS }: RequestOptions): MonoMs {
  checkUsage(Number.isFinite(timeoutMs) && timeoutMs > 0, 'timeoutMs must be a positive number');
  return monoMs(systemClock.monotonic() + timeoutMs);
}

function encodeCommand(command: unknown): Buffer {
  let bytes: Buffer;
  try {
    bytes = encodeValue(command);
  } catch (error) {
    throw new RkvError('USAGE', `the command cannot be cloned: ${(error as Error).message}`);
  }
  if (bytes.length <= MAX_VALUE_BYTES) return bytes;
  throw new RkvError(
    'LIMIT',
    `the command has ${bytes.length} bytes; the limit is ${MAX_VALUE_BYTES}`,
  );
}

interface NodeDeps extends StorageOptions {
  readonly storage: RuntimeStorage;
}

class RuntimeNode<Command, Result> implements RaftNode<Command, Result> {
  readonly failed: Promise<RkvError>;
  readonly #deps: NodeDeps;
  readonly #connected = new Set<NodeId>();
  #transport: Transport | undefined;
  #replica: RuntimeReplica | undefined;
  #stopping: Promise<void> | undefined;

  constructor(deps: NodeDeps) {
    this.#deps = deps;
    this.failed = deps.failure.promise.then(async (error) => {
      await this.stop().catch(() => undefined);
      return error;
    });
  }

  async start(options: RaftNodeOptions<Command, Result>, snapshot: Snapshot | null): Promise<void> {
    const { self, members, storage, failure } = this.#deps;
    const { bootId, identity } = storage.dataDir;
    const { clusterId, diskId, bootCount, boots } = identity;
    const address = must(members.get(self), 'own address');
    const log = (fields: Record<string, unknown>, message: string) =>
      options.log?.(message, fields);
    this.#transport = await openGrpcTransport({
      self,
      listen: options.listen ?? address,
      advertise: address,
      identity: {
        clusterId,
        diskId,
        bootId,
        bootCount,
        earlierBoots: boots.slice(1),
        earlierBootEnds: [],
        versions: { min: 1, max: 1 },
        metadataAt: 0,
      },
      checkPeer: (hello) => this.#checkPeer(hello),
      handler: this.#transportHandler(),
      limits: DEFAULT_TRANSPORT_LIMITS,
      clock: systemClock,
      random: createPrng(randomInt(2 ** 32)),
      logger: { info: log, warn: log },
    });
    this.#replica = new RuntimeReplica(
      {
        self: replicaId(self),
        voters: [...members.keys()].map(replicaId),
        stateMachine: options.stateMachine,
        storage,
        transport: this.#transport,
        snapshotEntries: options.snapshotEntries ?? DEFAULT_SNAPSHOT_ENTRIES,
        onFatal: failure.report,
      },
      snapshot,
    );
    this.#transport.setPeers(members);
    if (identity.bootstrapped) this.#replica.start();
    else this.#maybeBootstrap();
  }

  async propose(command: Command, options: RequestOptions = {}): Promise<Result> {
    const bytes = encodeCommand(command);
    const deadline = deadlineFor(options);
    for (;;) {
      const outcome = await this.#proposeOnLeader(bytes, deadline);
      if (outcome.kind === 'returned') return deserialize(outcome.value);
      if (outcome.kind === 'threw') throw deserialize(outcome.value);
      if (outcome.kind === 'unknown') {
        throw new RkvError(
          'OUTCOME_UNKNOWN',
          'the leader did not confirm the command; it may or may not be applied',
        );
      }
      if (outcome.kind === 'overloaded') {
        throw new RkvError('OVERLOADED', 'too many commands are uncommitted; retry later');
      }
      await this.#waitToRetry(deadline);
    }
  }

  async read<T>(query: () => T, options: RequestOptions = {}): Promise<T> {
    const deadline = deadlineFor(options);
    while (!(await this.#replica?.confirmRead(deadline))) await this.#waitToRetry(deadline);
    return query();
  }

  status(): RaftNodeStatus {
    return must(this.#replica, 'replica').status();
  }

  stop(): Promise<void> {
    this.#stopping ??= (async () => {
      this.#replica?.stop();
      await this.#transport?.close();
      await this.#deps.storage.close();
    })();
    return this.#stopping;
  }

  async #waitToRetry(deadline: MonoMs): Promise<void> {
    await sleep(RETRY_DELAY_MS);
    if (this.#stopping) throw new RkvError('CANCELLED', 'the node has stopped');
    if (systemClock.monotonic() < deadline) return;
    const needed = this.#deps.storage.dataDir.identity.bootstrapped ? 'a majority of the' : 'all';
    throw new RkvError(
      'NO_LEADER',
      `no leader responded in time; check that ${needed} members are running`,
    );
  }

  async #proposeOnLeader(bytes: Uint8Array, deadline: MonoMs): Promise<Outcome> {
    const { id, leader } = this.status();
    if (leader === null || this.#stopping) return { kind: 'not-leader' };
    if (leader === id) return must(this.#replica, 'replica').propose(bytes, deadline);
    const timeoutMs = Math.max(1, Math.ceil(deadline - systemClock.monotonic()));
    try {
      const transport = must(this.#transport, 'transport');
      return deserialize(await transport.call(nodeId(leader), PROPOSE_METHOD, bytes, timeoutMs));
    } catch (error) {
      return {
        kind: error instanceof CallError && error.outcome === 'not-sent' ? 'not-leader' : 'unknown',
      };
    }
  }

  /** Rejects a peer that has forgotten its votes, because its storage was wiped or rolled back. */
  #checkPeer(hello: PeerHello): RefusalReason | null {
    const { dataDir } = this.#deps.storage;
    if (!this.#deps.members.has(hello.node)) return 'unknown-node';
    const lastBoot = dataDir.peerBoot(hello.node);
    if (dataDir.identity.bootstrapped && lastBoot?.diskId !== hello.diskId) return 'wrong-disk';
    return isStaleCopy(hello, lastBoot) ? 'old-boot' : null;
  }

  /** Requires all members, since a majority of wiped nodes would look like a new group. */
  #maybeBootstrap(): void {
    const { members, storage, failure } = this.#deps;
    if (storage.dataDir.identity.bootstrapped || this.#connected.size < members.size - 1) return;
    // Files are written in order, so the peers' disk IDs are durable once this resolves.
    storage.dataDir.update({ bootstrapped: true }).then(() => {
      if (!this.#stopping) this.#replica?.start();
    }, failure.report);
  }

  #transportHandler(): TransportHandler {
    const { self, members, storage, failure } = this.#deps;
    const rejections = new PeerRejections();
    return {
      onMessages: (_from, messages) => this.#replica?.step(messages),
      onSnapshot: (_from, header) => must(this.#replica, 'replica').receiveSnapshot(header),
      onDropped: (peer) => this.#replica?.onMessagesDropped(peer),
      // Node heartbeats exist for quiesced groups, and this group never quiesces.
      onHeartbeat() {},
      onPeerUp: (peer, { bootId, bootCount: count, diskId }) => {
        rejections.onPeerUp(peer);
        storage.dataDir.recordPeerBoot(peer, { count, bootId, diskId }).catch(failure.report);
        this.#connected.add(peer);
        this.#maybeBootstrap();
      },
      onPeerDown: (peer) => {
        this.#connected.delete(peer);
        this.#replica?.onPeerDown(peer);
      },
      onRefused: (peer, reason, mutual) => {
        const { bootstrapped } = storage.dataDir.identity;
        const local = { nodeCount: members.size, bootstrapped };
        const explanation = rejections.onRejected(peer, reason, mutual, local);
        if (explanation === null) return;
        failure.report(
          new RkvError('WRONG_IDENTITY', `node ${self} cannot rejoin: ${explanation}`),
        );
      },
      onCall: (_from, _method, body, respond) => {
        must(this.#replica, 'replica')
          .propose(Buffer.from(body), NO_DEADLINE)
          .then(
            (outcome) => respond(serialize(outcome), serialize({ kind: 'unknown' })),
            failure.report,
          );
      },
    };
  }
}
