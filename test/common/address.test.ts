import { describe, expect, it } from 'vitest';
import {
  isLoopback,
  isWildcard,
  parseAddress,
  splitAddress,
  withPort,
} from '../../src/common/address.js';

describe('addresses', () => {
  it.each([
    ['127.0.0.1:7410', { host: '127.0.0.1', port: 7410 }],
    ['db1.example.net:0', { host: 'db1.example.net', port: 0 }],
    ['[::1]:7410', { host: '::1', port: 7410 }],
    ['::1:7410', null],
    ['host', null],
    ['host:70000', null],
    ['http://host:1', null],
  ])('%s', (text, expected) => expect(parseAddress(text)).toEqual(expected));

  it.each([
    ['127.0.0.1:1', true],
    ['127.8.0.1:1', true],
    ['localhost:1', true],
    ['[::1]:1', true],
    ['0.0.0.0:1', false],
    ['[::]:1', false],
    ['127.example.net:1', false],
    ['10.0.0.1:1', false],
  ])('loopback %s: %s', (text, expected) => expect(isLoopback(text)).toBe(expected));

  it.each([
    ['0.0.0.0:1', true],
    ['[::]:1', true],
    ['[::0]:1', true],
    ['[::ffff:0.0.0.0]:1', true],
    ['0:1', true],
    ['10.0.0.0:1', false],
    ['[::1]:1', false],
    ['localhost:1', false],
  ])('wildcard %s: %s', (text, expected) =>
    expect(isWildcard(splitAddress(text).host)).toBe(expected),
  );

  it.each([
    ['[::1]:7410', { host: '::1', port: 7410 }],
    ['::ffff:127.0.0.1:7410', { host: '::ffff:127.0.0.1', port: 7410 }],
  ])('splits a socket address: %s', (text, expected) =>
    expect(splitAddress(text)).toEqual(expected),
  );

  it('keeps IPv6 brackets when replacing the port', () => {
    expect(withPort('[::1]:0', 7410)).toBe('[::1]:7410');
  });
});
