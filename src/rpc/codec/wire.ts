/** A malformed message or protocol violation. The receiver closes the connection. */
export class WireError extends Error {
  override readonly name = 'WireError';
}

/** Validates a decoded number (0 if absent) and rethrows a failure as a `WireError`. */
export function validateField<T>(
  validate: (value: number) => T,
  value: number | null | undefined,
): T {
  try {
    return validate(value ?? 0);
  } catch (error) {
    throw new WireError(error instanceof Error ? error.message : String(error));
  }
}

/** Validates that a decoded number (0 if absent) is a non-negative safe integer. */
export function validateCount(name: string, value: number | null | undefined): number {
  const count = value ?? 0;
  if (!Number.isSafeInteger(count) || count < 0) {
    throw new WireError(`${name} must be a non-negative safe integer, got ${count}`);
  }
  return count;
}

interface GeneratedWriter {
  finish(): Uint8Array;
}
/** protobufjs returns a Buffer on Node.js, although it is typed as Uint8Array. */
export const finish = (writer: GeneratedWriter): Buffer => writer.finish() as Buffer;

/** Runs a decoder and converts any exception to a `WireError`. */
export function parse<T>(decode: (bytes: Uint8Array) => T, bytes: Uint8Array): T {
  try {
    return decode(bytes);
  } catch (error) {
    if (error instanceof WireError) throw error;
    throw new WireError(`malformed: ${error instanceof Error ? error.message : String(error)}`);
  }
}
