import { isUtf8 } from 'node:buffer';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, describe, expect, it } from 'vitest';
import {
  checkJsonLimits,
  decodeText,
  type Line,
  readLines,
  readText,
} from '../../src/common/user-file.js';
import { readYaml } from '../../src/config/yaml.js';

const dir = mkdtempSync(join(tmpdir(), 'rkv-user-file-'));
afterAll(() => rmSync(dir, { recursive: true }));

const LIMIT = { of: 'a test', maxBytes: 100 };

function write(content: string | Buffer): string {
  const path = join(dir, 'file');
  writeFileSync(path, content);
  return path;
}

async function linesOf(chunks: Iterable<Buffer>): Promise<Line[]> {
  const lines: Line[] = [];
  for await (const line of readLines(chunks, 'input', LIMIT)) lines.push(line);
  return lines;
}

describe('decodeText', () => {
  it('refuses invalid bytes, and loses nothing of valid ones but a BOM', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 4 }), (bytes) => {
        const withBom = Buffer.concat([Buffer.from('\ufeff'), bytes]);
        if (isUtf8(bytes))
          expect(Buffer.from(decodeText(withBom, 'x'))).toEqual(Buffer.from(bytes));
        else expect(() => decodeText(withBom, 'x')).toThrow('x is not UTF-8 text');
      }),
    );
  });
});

describe('readText', () => {
  it('reads up to the limit', async () => {
    expect(await readText(write('é'.repeat(50)), LIMIT)).toBe('é'.repeat(50));
    await expect(readText(write('x'.repeat(101)), LIMIT)).rejects.toMatchObject({
      code: 'LIMIT',
      message: expect.stringContaining('file exceeds the limit of 100 bytes for a test'),
    });
  });

  it.skipIf(process.platform === 'win32')('stops reading an endless file', async () => {
    await expect(readText('/dev/zero', LIMIT)).rejects.toMatchObject({ code: 'LIMIT' });
  });

  it('names the cause of a failure', async () => {
    await expect(readText(join(dir, 'missing'), LIMIT)).rejects.toThrow('no such file');
    await expect(readText(dir, LIMIT)).rejects.toThrow('directory');
    await expect(readText(write(Buffer.from('\ufeffa', 'utf16le')), LIMIT)).rejects.toMatchObject({
      code: 'USAGE',
      details: { hint: expect.stringContaining('UTF-16') },
    });
  });
});

describe('readLines', () => {
  it('gives the same lines for any line end, BOM and division into chunks', async () => {
    const text = fc.string({ unit: fc.constantFrom('a', ' ', 'é', '😀', '\u2028'), maxLength: 8 });
    await fc.assert(
      fc.property(
        fc.array(text),
        fc.constantFrom('\n', '\r\n', '\r'),
        fc.constantFrom('', '\ufeff'),
        fc.boolean(),
        fc.integer({ min: 1, max: 20 }),
        async (texts, lineEnd, bom, endsLastLine, chunkBytes) => {
          const expected = [...texts, 'last'];
          const bytes = Buffer.from(bom + expected.join(lineEnd) + (endsLastLine ? lineEnd : ''));
          const chunks: Buffer[] = [];
          for (let i = 0; i < bytes.length; i += chunkBytes)
            chunks.push(bytes.subarray(i, i + chunkBytes));
          const lines = await linesOf(chunks);
          expect(lines.map((line) => line.text)).toEqual(expected);
          expect(lines.at(-1)).toMatchObject({
            number: expected.length,
            endOffset: bytes.length - (endsLastLine ? lineEnd.length : 0),
          });
        },
      ),
    );
  });

  it('names the line that is invalid or endless', async () => {
    await expect(linesOf([Buffer.from('a\n\xff\n', 'latin1')])).rejects.toThrow(
      'input, line 2 is not UTF-8 text',
    );
    function* endless(): Generator<Buffer> {
      yield Buffer.from('a\n');
      for (;;) yield Buffer.from('bbb');
    }
    await expect(linesOf(endless())).rejects.toThrow(
      'input, line 2 exceeds the limit of 100 bytes',
    );
  });
});

it('counts the values of JSON, but no punctuation in its strings', async () => {
  const limit = { ...LIMIT, maxValues: 4 };
  await fc.assert(
    fc.property(fc.string({ unit: fc.constantFrom(...'[{,"\\a'), size: 'medium' }), (text) => {
      checkJsonLimits(JSON.stringify({ [text]: [text, text, text] }), 'x', limit);
      expect(() => checkJsonLimits(JSON.stringify([text, [text], {}]), 'x', limit)).toThrow(
        'x exceeds the limit of 4 values for a test',
      );
    }),
  );
});

it('reads a long double-quoted YAML string like a short one', async () => {
  const padding = 'x'.repeat(100);
  await fc.assert(
    fc.property(fc.string({ unit: 'binary' }), async (text) => {
      const json = JSON.stringify(text).slice(1, -1);
      const lines = [`a: "${json}"`, `b: &b "${padding}${json}"`, 'c: *b', `d: "${padding}\\x41"`];
      const values = [...(await readYaml(write(lines.join('\n')))).values()];
      const long = padding + text;
      expect(values.map(({ value }) => value)).toEqual([text, long, long, `${padding}A`]);
    }),
  );
});
