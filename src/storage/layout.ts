/**
 * Declares a binary format once, for both encoding and decoding. Fields are stored in the order of
 * their declaration, without names or tags. Key writes and key records have their own codecs
 * instead, because they are encoded for every write.
 */
import { ByteReader, ByteWriter, MalformedRecord } from '../common/byte-codec.js';

export interface Layout<T> {
  readonly write: (out: ByteWriter, value: T) => void;
  /** Throws `MalformedRecord` if the input is truncated, and `RangeError` for an invalid value. */
  readonly read: (reader: ByteReader) => T;
}

type Fields<T> = { readonly [Name in keyof T]: Layout<T[Name]> };

/** A `oneOf` or `union` found a code that this build does not know. */
export class UnknownCodeError extends RangeError {}

export const layout = <T>(write: Layout<T>['write'], read: Layout<T>['read']): Layout<T> => ({
  write,
  read,
});

/** A varint. `validate` checks and brands a decoded value. */
export const uint = <T extends number = number>(validate = (value: number) => value as T) =>
  layout<T>(
    (out, value) => out.varint(value),
    (reader) => validate(reader.varint()),
  );

const primitive = <Name extends 'byte' | 'flag' | 'double' | 'text' | 'bytes'>(name: Name) =>
  layout<Parameters<ByteWriter[Name]>[0]>(
    (out, value) => out[name](value as never),
    (reader) => reader[name](),
  );

export const byte = primitive('byte');
export const flag = primitive('flag');
export const double = primitive('double');
export const text = primitive('text');
export const bytes = primitive('bytes');

/** A field that always has this value, and takes no space. */
export const constant = <T>(value: T): Layout<T> => ({ write() {}, read: () => value });

export const optional = <T>(present: Layout<T>): Layout<T | undefined> => ({
  write(out, value) {
    out.flag(value !== undefined);
    if (value !== undefined) present.write(out, value);
  },
  read: (reader) => (reader.flag() ? present.read(reader) : undefined),
});

export function nullable<T>(present: Layout<T>): Layout<T | null> {
  const { write, read } = optional(present);
  return {
    write: (out, value) => write(out, value ?? undefined),
    read: (reader) => read(reader) ?? null,
  };
}

export const list = <T>(item: Layout<T>): Layout<readonly T[]> => ({
  write(out, items) {
    out.varint(items.length);
    for (const each of items) item.write(out, each);
  },
  read: (reader) => reader.list(item.read),
});

/** Stores a value's index in `values` as one byte, so that list may only be appended to. */
export const oneOf = <const T>(name: string, values: readonly T[]): Layout<T> => ({
  write: (out, value) => out.byte(values.indexOf(value)),
  read(reader) {
    const code = reader.byte();
    if (code >= values.length) throw new UnknownCodeError(`${name} code ${code}`);
    return values[code] as T;
  },
});

export function struct<T>(fields: Fields<T>): Layout<T> {
  const names = Object.keys(fields) as (keyof T)[];
  return {
    write(out, value) {
      for (const name of names) fields[name].write(out, value[name]);
    },
    read(reader) {
      const value = {} as T;
      for (const name of names) value[name] = fields[name].read(reader);
      return value;
    },
  };
}

/** The fields, other than `Tag`, of the member of union `T` whose tag can be `Value`. */
type Variant<T, Tag extends keyof T, Value> = T extends unknown
  ? Value extends T[Tag]
    ? Omit<T, Tag>
    : never
  : never;

/** A discriminated union. Its variants are numbered as in `oneOf`, so add new ones at the end. */
export function union<T, Tag extends keyof T & string>(
  tag: Tag,
  variants: { readonly [Value in T[Tag] & string]: Fields<Variant<T, Tag, Value>> },
): Layout<T> & { readonly tags: readonly string[] } {
  const tags = Object.keys(variants);
  const code = oneOf<unknown>(tag, tags);
  const bodies = new Map<unknown, Layout<T>>();
  for (const [value, fields] of Object.entries<object>(variants))
    bodies.set(value, struct({ [tag]: constant(value), ...fields } as object as Fields<T>));
  return {
    tags,
    write(out, value) {
      code.write(out, value[tag]);
      bodies.get(value[tag])!.write(out, value);
    },
    read: (reader) => bodies.get(code.read(reader))!.read(reader),
  };
}

const writer = new ByteWriter();

/** Not reentrant: a layout must not call it. */
export function encode<T>({ write }: Layout<T>, value: T): Buffer {
  writer.reset();
  write(writer, value);
  return writer.finish();
}

/** Decodes all of `encoded`. Byte strings are views into it. Throws `MalformedRecord`. */
export function decode<T>({ read }: Layout<T>, encoded: Uint8Array): T {
  const reader = new ByteReader(encoded);
  try {
    const value = read(reader);
    reader.end();
    return value;
  } catch (error) {
    throw error instanceof RangeError ? new MalformedRecord(error.message) : error;
  }
}
