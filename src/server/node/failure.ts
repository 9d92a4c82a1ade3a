/** The first reason for which a node must end by itself; later ones are its consequences. */
import type { RkvError } from '../../common/errors.js';
import { toNodeError } from './errors.js';

export class Failure {
  readonly promise: Promise<RkvError>;
  #resolve: (error: RkvError) => void = () => undefined;

  constructor() {
    this.promise = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  /** `work`, unless the node fails before: a log that failed never tells its callers. */
  orEnd<T>(work: Promise<T>): Promise<T> {
    const ended = this.promise.then((error) => Promise.reject(error));
    return Promise.race([work, ended]);
  }

  readonly report = (thrown: unknown): void => this.#resolve(toNodeError(thrown));
}
