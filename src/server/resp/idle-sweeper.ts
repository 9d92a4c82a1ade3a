/** Closes connections that have been idle for longer than the `timeout` setting, as Redis does. */
import type { Clock, Timer } from '../../common/clock.js';
import type { Clients } from './client.js';
import { IDLE_TIMEOUT, type Settings } from './settings.js';

const SWEEP_INTERVAL_MS = 1000;

export class IdleSweeper {
  readonly #clock: Clock;
  readonly #clients: Clients;
  readonly #settings: Settings;
  #timer: Timer | null = null;

  constructor(clock: Clock, clients: Clients, settings: Settings) {
    this.#clock = clock;
    this.#clients = clients;
    this.#settings = settings;
  }

  /** Reschedules the sweep after CONFIG SET. No timer runs while the timeout is 0. */
  onSettingsChanged(): void {
    this.stop();
    if (this.#settings.number(IDLE_TIMEOUT) > 0) {
      this.#timer = this.#clock.after(SWEEP_INTERVAL_MS, () => this.#sweep());
    }
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #sweep(): void {
    const cutoff = this.#clock.monotonic() - this.#settings.number(IDLE_TIMEOUT) * 1000;
    for (const client of this.#clients.all()) {
      // Monitors and subscribers never time out.
      if (
        client.lastActiveAt < cutoff &&
        !client.isMonitor &&
        !client.isSubscribed &&
        client.control.idle
      ) {
        client.control.destroy();
      }
    }
    this.onSettingsChanged();
  }
}
