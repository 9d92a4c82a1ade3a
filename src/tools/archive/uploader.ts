/** Uploads segments in order, and retries each for as long as the destination fails. */

import { Backoff } from '../../common/backoff.js';
import { sleep } from '../../common/clock.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import type { ArchiverContext } from './context.js';
import { FailureReporter } from './events.js';
import { decodeSegment, type SegmentHeader } from './segment.js';
import { SegmentSpool } from './spool.js';

const RETRY = new Backoff(200, 3000);

type OnUploaded = (header: SegmentHeader) => void;

export class Uploader {
  /** Set once no further segment can be uploaded. */
  failure: unknown = null;
  hasUploaded = false;
  readonly #context: ArchiverContext;
  readonly #spool: SegmentSpool<OnUploaded>;
  readonly #uploadFailures: FailureReporter;
  readonly #spoolFailures: FailureReporter;
  #isUploading = false;
  #isClosed = false;

  constructor(context: ArchiverContext) {
    this.#context = context;
    this.#spool = new SegmentSpool(context.options.spoolDirectory, context.options.spoolBytes);
    this.#uploadFailures = new FailureReporter(context, 'upload segments');
    this.#spoolFailures = new FailureReporter(context, 'spool changes');
  }

  /** The number of segments that the destination does not have yet. */
  get backlog(): number {
    return this.#spool.length;
  }

  /** See `SegmentSpool.check`. */
  checkSpool(): Promise<void> {
    return this.#spool.check();
  }

  /** Queues a segment. Returns false if the spool or its disk is full. */
  async offer(segment: Buffer, onUploaded: OnUploaded): Promise<boolean> {
    const result = await this.#spool.push(onUploaded, segment).catch(toRkvError);
    if (result !== true) {
      const isFull = `the spool is full (--spool-size is ${this.#context.options.spoolBytes} bytes)`;
      this.#spoolFailures.onFailure(result === false ? isFull : result.message);
      return false;
    }
    this.#spoolFailures.onSuccess();
    if (!this.#isUploading) void this.#drain();
    return true;
  }

  /** Discards the backlog. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.#spool.close();
  }

  async #drain(): Promise<void> {
    this.#isUploading = true;
    try {
      while (this.backlog > 0) await this.#uploadOldest();
      this.#isUploading = false;
    } catch (error) {
      this.failure = error;
    }
  }

  async #uploadOldest(): Promise<void> {
    const { archive, clock } = this.#context;
    const item = await this.#spool.peek();
    if (item === null) return;
    const { header } = decodeSegment('a segment in the spool', item.bytes);
    for (let failures = 0; !this.#isClosed; failures++) {
      const result = await archive.writeSegment(header, item.bytes).catch(toRkvError);
      if (result === false)
        throw new RkvError('CONFLICT', `another archiver is writing to ${archive.location}`);
      if (result === true) {
        this.#uploadFailures.onSuccess();
        this.hasUploaded = true;
        item.label(header);
        return this.#spool.shift();
      }
      this.#uploadFailures.onFailure(result.message);
      await sleep(clock, RETRY.delayMs(failures));
    }
  }
}
