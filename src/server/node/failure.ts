/** The first reason for which a node must end by itself; later ones are its consequences. */
import type { RkvError } from '../../common/errors.js';
import { toNodeError } from './errors.js';

/** Captures a node's first fatal error. Later errors are consequences and are ignored. */
export class FailureSignal {
  readonly promise: Promise<RkvError>;
  #resolve: (error: RkvError) => void = () => undefined;

  constructor() {
    this.promise = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  /** Awaits `work`, but rejects if the node fails first: a failed WAL never runs its callbacks. */
  race<T>(work: Promise<T>): Promise<T> {
    const failed = this.promise.then((error) => Promise.reject(error));
    return Promise.race([work, failed]);
  }

  readonly report = (thrown: unknown): void => this.#resolve(toNodeError(thrown));
}
