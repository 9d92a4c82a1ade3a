/** The tests that every `Destination` must pass. */
import { randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { Destination } from '../../../src/tools/archive/destination.js';
import { openDestination } from '../../../src/tools/archive/open-destination.js';

export const DATA = Buffer.from('data');

/** @param location - Returns a location that is unique to the current test, and does not exist. */
export function describeDestination(location: () => string): void {
  describe('as a Destination', () => {
    let destination: Destination;
    beforeEach(async () => {
      destination = await openDestination(location());
    });
    afterEach(() => destination.close());

    it('is empty at first', async () => {
      expect(await destination.read('a/b')).toBeNull();
      expect(await destination.list('a')).toEqual([]);
      expect(await destination.listDirectories()).toEqual([]);
      await expect(buffer(destination.stream('a/b'))).rejects.toMatchObject({
        code: 'NOT_FOUND',
        message: expect.stringContaining(location()),
      });
    });

    it('lets only one of two concurrent calls create an object', async () => {
      const values = Array.from({ length: 2 }, () => randomBytes(1000));
      for (const name of ['top', 'a/1']) {
        const created = await Promise.all(values.map((value) => destination.create(name, value)));
        expect(await destination.create(name, DATA)).toBe(false);
        expect(values.filter((_, i) => created[i])).toEqual([await destination.read(name)]);
      }
    });

    it('replaces an object, even with nothing', async () => {
      for (const data of [DATA, Buffer.alloc(0)]) {
        await destination.replace('a/b', data);
        expect(await destination.read('a/b')).toEqual(data);
        expect(await buffer(destination.stream('a/b'))).toEqual(data);
      }
    });

    it('shows a large upload only once it is complete', async () => {
      const chunks = [1, 17 * 2 ** 20, 0, 12_345].map((bytes) => randomBytes(bytes));
      const result = await destination.upload('a/b', async (write) => {
        for (const chunk of chunks) await write(chunk);
        return [await destination.list('a'), await destination.read('a/b')];
      });
      expect(result).toEqual([[], null]);
      expect((await buffer(destination.stream('a/b'))).equals(Buffer.concat(chunks))).toBe(true);
    });

    it('discards an upload whose source fails', async () => {
      const error = new Error('the source failed');
      const upload = destination.upload('a/b', async (write) => {
        await write(DATA);
        throw error;
      });
      await expect(upload).rejects.toBe(error);
      expect(await destination.list('a')).toEqual([]);
    });

    it('lists and removes a directory, but not one whose name is longer', async () => {
      for (const name of ['top', 'a/1', 'a/last', 'ab/2']) await destination.create(name, DATA);
      expect((await destination.listDirectories()).sort()).toEqual(['a', 'ab']);
      expect(await destination.list('a')).toHaveLength(2);
      await destination.removeDirectory('a', 'last');
      await destination.removeDirectory('a', 'last');
      expect(await destination.listDirectories()).toEqual(['ab']);
      expect(await destination.list('ab')).toEqual([{ name: '2', bytes: 4 }]);
    });

    it('refuses calls once it is closed', async () => {
      destination.close();
      await expect(destination.create('a', DATA)).rejects.toMatchObject({ code: 'CANCELLED' });
    });
  });
}
