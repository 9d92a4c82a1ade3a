/** Implements CLIENT PAUSE for this node's Redis clients. */

import type { Clock, Timer } from '../../common/clock.js';
import { isPublish } from '../../kv/spec/publish-args.js';
import type { Client } from '../connection/client.js';
import type { CommandInfo } from './stats.js';

export class ClientPause {
  readonly #clock: Clock;
  #timer: Timer | null = null;
  #until = -Infinity;
  #pausesReads = false;
  /** One resume callback per client, since a blocked command stalls its whole connection. */
  #blocked = new Map<Client, () => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Starts a pause. An active pause can only be extended or made stricter. */
  begin(ms: number, pausesReads: boolean): void {
    this.#timer?.cancel();
    this.#until = Math.max(this.#until, this.#clock.monotonic() + ms);
    this.#pausesReads ||= pausesReads;
    this.#timer = this.#clock.after(this.#until - this.#clock.monotonic(), () => this.end());
  }

  end(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#until = -Infinity;
    this.#pausesReads = false;
    const blocked = this.#blocked;
    this.#blocked = new Map();
    for (const resume of blocked.values()) resume();
  }

  /**
   * CLIENT is never blocked, so that CLIENT UNPAUSE works. EXEC and PUBLISH count as writes.
   *
   * @param isMuted - Whether replies are discarded. Pausing a read would only hold a connection slot.
   */
  blocks({ writes, fullName, spec }: CommandInfo, isMuted: boolean): boolean {
    if (this.#timer === null || fullName.startsWith('client|')) return false;
    if (this.#pausesReads && (!isMuted || spec.flags.includes('admin'))) return true;
    return writes || fullName === 'exec' || isPublish(fullName);
  }

  onResume(client: Client, resume: () => void): void {
    this.#blocked.set(client, resume);
  }

  /** Drops a disconnected client, so that a long pause does not leak memory. */
  removeClient(client: Client): void {
    this.#blocked.delete(client);
  }
}
