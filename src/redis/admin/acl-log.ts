/** The recent denials and failed logins of this node's Redis clients, for ACL LOG and INFO. */
import type { Clock } from '../../common/clock.js';
import type { Options } from '../../config/options.js';
import { type Client, formatClientLine } from '../connection/client.js';

interface Refusal {
  readonly reason: 'auth' | 'command' | 'key' | 'channel';
  readonly object: string;
}

interface AclLogEntry extends Refusal {
  readonly id: number;
  readonly user: string;
  readonly context: 'toplevel' | 'multi';
  readonly count: number;
  readonly clientInfo: string;
  /** Unix milliseconds. */
  readonly createdAt: number;
  readonly updatedAt: number;
}

/** As in Redis, a refusal joins an equal one among the latest ten, if that is under a minute old. */
const GROUPED_ENTRIES = 10;
const GROUPING_MS = 60_000;

export class AclLog {
  /** Newest first. */
  readonly entries: AclLogEntry[] = [];
  /** The number of refusals for each reason, since CONFIG RESETSTAT. */
  readonly counts = new Map<Refusal['reason'], number>();
  readonly #clock: Clock;
  readonly #options: Options;
  #nextId = 0;

  constructor(clock: Clock, options: Options) {
    this.#clock = clock;
    this.#options = options;
  }

  add(client: Client, user: string, { reason, object }: Refusal): void {
    const { entries } = this;
    const now = Math.floor(this.#clock.wall());
    const context = client.transaction === null ? 'toplevel' : 'multi';
    const index = entries
      .slice(0, GROUPED_ENTRIES)
      .findIndex(
        (old) =>
          old.reason === reason &&
          old.object === object &&
          old.user === user &&
          old.context === context &&
          now - old.updatedAt <= GROUPING_MS,
      );
    const [old] = index < 0 ? [] : entries.splice(index, 1);
    this.counts.set(reason, (this.counts.get(reason) ?? 0) + 1);
    entries.unshift({
      id: old?.id ?? this.#nextId++,
      reason,
      object,
      user,
      context,
      count: (old?.count ?? 0) + 1,
      clientInfo: formatClientLine(client, this.#clock.monotonic()),
      createdAt: old?.createdAt ?? now,
      updatedAt: now,
    });
    entries.splice(this.#options.aclLogMaxLength);
  }
}
