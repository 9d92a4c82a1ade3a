import * as fc from 'fast-check';

/** Damaged copies of valid inputs, which reach deeper into a decoder than random bytes do. */
export function mutationsOf(corpus: readonly Uint8Array[]): fc.Arbitrary<Buffer> {
  const edit = fc.record({
    at: fc.nat(),
    remove: fc.nat(2),
    insert: fc.uint8Array({ maxLength: 2 }),
  });
  return fc
    .tuple(fc.constantFrom(...corpus), fc.array(edit, { minLength: 1, maxLength: 3 }))
    .map(([seed, edits]) =>
      edits.reduce((bytes, { at, remove, insert }) => {
        const offset = at % (bytes.length + 1);
        return Buffer.concat([bytes.subarray(0, offset), insert, bytes.subarray(offset + remove)]);
      }, Buffer.from(seed)),
    );
}
