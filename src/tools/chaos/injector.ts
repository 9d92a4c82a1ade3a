/**
 * Injects each planned fault at its scheduled time; faults may overlap. All faults have ended when
 * `run` or `stop` resolves.
 */
import { type RkvError, toRkvError } from '../../common/errors.js';
import type { Fault, FaultOutcome } from '../../launcher/fault-types.js';
import { describeFault, faultOf, nodesOf, type Scene, takesOut, victimOf } from './aim.js';
import type { PlannedFault } from './schedule.js';
import type { DoneFault } from './types.js';

/** How long a fault waits for its target node to restart. */
const PATIENCE_MS = 500;

export interface InjectorSettings {
  readonly nodes: readonly number[];
  readonly leaders: () => readonly number[];
  /** Resolves when the fault is over. */
  readonly inject: (fault: Fault) => Promise<FaultOutcome>;
  /** Ends all faults. */
  readonly heal: () => Promise<unknown>;
  readonly nowUs: () => number;
  readonly onDone: (done: DoneFault) => void;
  readonly say: (sentence: string) => void;
}

export class Injector {
  readonly #settings: InjectorSettings;
  readonly #running = new Set<Promise<void>>();
  /** Number of active faults that disable each node. */
  readonly #out = new Map<number, number>();
  /** Killed nodes, which cannot be targeted until their promise resolves. */
  readonly #dead = new Map<number, Promise<unknown>>();
  #stopped = false;
  #wake: () => void = () => undefined;
  #failure: RkvError | null = null;

  constructor(settings: InjectorSettings) {
    this.#settings = settings;
  }

  /** Rejects if the supervisor fails to inject a fault or has exited. */
  async run(plan: readonly PlannedFault[]): Promise<void> {
    const begin = performance.now();
    for (const planned of plan) {
      await this.#sleep(begin + planned.atMs - performance.now());
      if (this.#stopped) break;
      const work = this.#one(planned).finally(() => this.#running.delete(work));
      this.#running.add(work);
    }
    await Promise.all(this.#running);
    if (this.#failure !== null) throw this.#failure;
  }

  /** Stops injecting and heals the active faults. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#wake();
    await this.#settings.heal();
    await Promise.all(this.#running);
  }

  #sleep(ms: number): Promise<void> {
    if (ms <= 0 || this.#stopped) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, ms);
      this.#wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  async #one(planned: PlannedFault): Promise<void> {
    const { nodes, inject, nowUs, onDone, say } = this.#settings;
    const victim = await this.#claim(planned);
    if (victim === null) return;
    const fault = faultOf(planned, victim, nodes);
    const callUs = nowUs();
    const what = describeFault(fault);
    say(what);
    const outcome = inject(fault);
    if (fault.kind === 'kill') this.#bury(fault.node, outcome);
    try {
      const { hits } = await outcome;
      onDone({ fault, what, nodes: nodesOf(fault), callUs, returnUs: nowUs(), hits });
    } catch (thrown) {
      this.#failure ??= toRkvError(thrown);
      this.#stopped = true;
      this.#wake();
    } finally {
      if (takesOut(planned)) this.#count(victim, -1);
    }
  }

  /**
   * Picks the target node and immediately counts it as disabled. Returns null if the injector has
   * stopped or the node is slow to restart; otherwise the waiting faults would all fire at once.
   */
  async #claim(planned: PlannedFault): Promise<number | null> {
    const { nodes, leaders } = this.#settings;
    const until = performance.now() + PATIENCE_MS;
    while (!this.#stopped) {
      const scene: Scene = { nodes, leaders: leaders(), out: new Set(this.#out.keys()) };
      const victim = victimOf(planned, scene);
      const back = this.#dead.get(victim);
      if (back === undefined) {
        if (takesOut(planned)) this.#count(victim, 1);
        return victim;
      }
      const left = until - performance.now();
      if (left <= 0) return null;
      await Promise.race([back, new Promise((resolve) => setTimeout(resolve, left))]);
    }
    return null;
  }

  #bury(node: number, outcome: Promise<unknown>): void {
    const back = outcome
      .catch(() => undefined)
      .finally(() => {
        if (this.#dead.get(node) === back) this.#dead.delete(node);
      });
    this.#dead.set(node, back);
  }

  #count(node: number, by: number): void {
    const count = (this.#out.get(node) ?? 0) + by;
    if (count === 0) this.#out.delete(node);
    else this.#out.set(node, count);
  }
}
