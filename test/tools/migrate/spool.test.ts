import { existsSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import {
  newSpoolLocation,
  ReplicationSpool,
  removeSpools,
} from '../../../src/tools/migrate/spool.js';
import { temporaryDirectory } from './support.js';

function setUp() {
  const location = newSpoolLocation(temporaryDirectory());
  const takeOver = (owner: string, offset: number) => {
    const stream = new ReplicationSpool(location, owner).openStream(0, {
      slots: '',
      replicationId: 'x',
      offset,
    });
    onTestFinished(() => stream.close());
    const append = (text: string, id = 'x') => stream.append(Buffer.from(text), id);
    const readAll = (): string => stream.read()?.toString().concat(readAll()) ?? '';
    return { stream, append, readAll };
  };
  return { location, takeOver };
}

it('ignores what a replaced importer appends', () => {
  const { takeOver } = setUp();
  const frozen = takeOver('a', 100);
  frozen.append('123');
  takeOver('b', 101).append('45', 'promoted');
  frozen.append('diverged');
  expect(() => frozen.append('more', 'other')).toThrow('cannot write');
  const last = takeOver('c', 101);
  expect(last.readAll()).toBe('2345');
  expect(last.stream.end).toEqual({ replicationId: 'promoted', offset: 105 });
});

it.for([
  [100, '1!'],
  [102, '!'],
  [104, '5!'],
  [200, '!'],
] as const)('never reads across lost bytes, from offset %i', ([offset, expected]) => {
  const { location, takeOver } = setUp();
  takeOver('a', 100).append('123');
  takeOver('b', 100).append('45');
  truncateSync(join(location.path, 'b', '0.100.x.stream'), 1);
  const last = takeOver('c', offset);
  last.append('!');
  expect(last.readAll()).toBe(expected);
});

it('deletes no other directory that a checkpoint names', () => {
  const { location, takeOver } = setUp();
  takeOver('a', 0);
  removeSpools({ spool: { ...location, path: join(location.path, '..') } });
  expect(existsSync(location.path)).toBe(true);
});
