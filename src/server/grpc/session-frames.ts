/** The frames that a Session stream has received, and has not finished decoding. */

import type { MonoMs } from '../../common/time.js';
import { ClientFrameReader, type WireRequest } from '../../rpc/codec/client/request.js';
import { WireError } from '../../rpc/codec/wire.js';
import type { Connection } from './connections.js';

/**
 * Small frames are read ahead, and share a slice. A busy node gives each stream about one slice per
 * event-loop iteration, and would otherwise fall behind a client that sends frames more often.
 */
const READ_AHEAD = { frames: 64, bytes: 16 * 1024 };
/** Estimated heap usage of the view of one argument. */
export const ARGUMENT_OVERHEAD_BYTES = 100;

/** A received frame. Its memory stays in use until its last request has finished. */
export interface Frame {
  readonly reader: ClientFrameReader;
  readonly bytes: number;
  readonly arrivedAt: MonoMs;
  readonly free: () => void;
  /** The requests in flight, plus one until the frame has been read. */
  references: number;
}

export function release(frame: Frame): void {
  if (--frame.references === 0) frame.free();
}

export class SessionFrames {
  readonly #memory: Pick<Connection, 'charge'>;
  /** In arrival order. The first may be partly decoded. */
  readonly #frames: Frame[] = [];
  #bytes = 0;
  /** Charged for the arguments of the partly decoded request. */
  #partialBytes = 0;

  constructor(memory: Pick<Connection, 'charge'>) {
    this.#memory = memory;
  }

  get length(): number {
    return this.#frames.length;
  }

  get first(): Frame | undefined {
    return this.#frames[0];
  }

  get mayReadAhead(): boolean {
    return this.#frames.length < READ_AHEAD.frames && this.#bytes < READ_AHEAD.bytes;
  }

  push(bytes: Buffer, arrivedAt: MonoMs, free: () => void): void {
    const reader = new ClientFrameReader(bytes);
    this.#frames.push({ reader, bytes: bytes.length, arrivedAt, free, references: 1 });
    this.#bytes += bytes.length;
  }

  /**
   * Decodes up to `limit` further requests of the first frame.
   *
   * @throws {WireError} If any of them is malformed.
   */
  decode({ reader }: Frame, limit: number): ReturnType<ClientFrameReader['next']> {
    const part = reader.next(limit);
    this.#chargePartial(reader.partialArguments);
    for (const request of part.requests) checkSequence(part.session, request);
    return part;
  }

  /** Removes the first `count` frames. */
  drop(count: number): void {
    for (const frame of this.#frames.splice(0, count)) {
      this.#bytes -= frame.bytes;
      release(frame);
    }
    this.#chargePartial(0);
  }

  #chargePartial(argumentCount: number): void {
    const growth = argumentCount * ARGUMENT_OVERHEAD_BYTES - this.#partialBytes;
    this.#partialBytes += growth;
    this.#memory.charge(growth);
  }
}

function checkSequence(session: string, { sequence, ackWatermark }: WireRequest): void {
  if (sequence === 0 || (session !== '' && ackWatermark <= sequence)) return;
  throw new WireError(
    'a sequence number requires a session and must not be below the ack watermark',
  );
}
