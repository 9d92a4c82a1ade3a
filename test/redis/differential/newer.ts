/**
 * Expected RESP2 replies, taken from the documentation, for commands newer than Debian's Redis.
 * They run in order on one connection. A pattern is used where the reply can vary.
 */
export interface Expected {
  /** The full command name. */
  readonly name: string;
  readonly tokens: readonly string[];
  readonly reply: string | RegExp;
}

const step = (line: string, reply: string | RegExp, nameTokens = 1): Expected => {
  const parts = line.split(' ');
  return { name: parts.slice(0, nameTokens).join('|').toLowerCase(), tokens: parts, reply };
};

export const NEWER: readonly Expected[] = [
  step('CLIENT SETINFO LIB-NAME proof', '+OK\r\n', 2),
  step('CLIENT SETINFO LIB-VER 1.0', '+OK\r\n', 2),
  step('CLIENT SETINFO LIB-FOO x', /^-ERR Unrecognized option 'LIB-FOO'\r\n$/, 2),
  step('CLIENT INFO', /lib-name=proof lib-ver=1\.0/, 2),
  step('CLIENT NO-TOUCH ON', '+OK\r\n', 2),
  step('CLIENT NO-TOUCH FOO', '-ERR syntax error\r\n', 2),
  step('CLUSTER MYSHARDID', /^\$40\r\n[0-9a-f]{40}\r\n$/, 2),
  step('WAITAOF 0 0 0', /^\*2\r\n:1\r\n:\d\r\n$/),
  step('WAITAOF 2 0 0', /^-ERR value is out of range/),
  step('WAITAOF x 0 0', /^-ERR value is not an integer/),
  // SET IFEQ, IFNE (Valkey 8.1, Redis 8.4), DELEX (Redis 8.4), DELIFEQ (Valkey 9)
  step('SET {n}k v1', '+OK\r\n'),
  step('SET {n}k v2 IFEQ other', '$-1\r\n'),
  step('SET {n}k v2 IFEQ v1', '+OK\r\n'),
  step('SET {n}k v3 IFEQ v2 GET', '$2\r\nv2\r\n'),
  step('SET {n}k v4 IFNE v3', '$-1\r\n'),
  step('SET {n}k v4 IFNE other', '+OK\r\n'),
  step('SET {n}none v IFEQ v', '$-1\r\n'),
  step('SET {n}k v NX IFEQ v4', '-ERR syntax error\r\n'),
  step('DELEX {n}k IFEQ other', ':0\r\n'),
  step('DELEX {n}k IFEQ v4 more', "-ERR wrong number of arguments for 'delex' command\r\n"),
  step('DELEX {n}k FOO v4', '-ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE\r\n'),
  step('DELEX {n}k IFNE v4', ':0\r\n'),
  step('DELEX {n}k IFEQ v4', ':1\r\n'),
  step('DELEX {n}k', ':0\r\n'),
  step('DELEX {n}k FOO v4', ':0\r\n'),
  step('SET {n}k v1', '+OK\r\n'),
  step('DELIFEQ {n}k v2', ':0\r\n'),
  step('DELIFEQ {n}k v1', ':1\r\n'),
  step('DELIFEQ {n}k v1', ':0\r\n'),
  // MSETEX (Redis 8.4)
  step('MSETEX 2 m:a 1 m:b 2 NX EXAT 4102444800', ':1\r\n'),
  step('MSETEX 2 m:a 3 m:c 4 XX', ':0\r\n'),
  step('EXPIRETIME m:a', ':4102444800\r\n'),
  // Replaced by the import
  step('REPLICAOF localhost 6379', /^-ERR .* rkv migrate follow --from redis:\S+\r\n$/),
  step('SLAVEOF NO ONE', /^-ERR SLAVEOF is not supported/),
  // digests (Redis 8.4)
  step('SET {n}k hello', '+OK\r\n'),
  step('DIGEST {n}k', '$16\r\n9555e8555c62dcfd\r\n'),
  step('DIGEST {n}none', '$-1\r\n'),
  step('SET {n}k v IFDEQ 0000000000000000', '$-1\r\n'),
  step('SET {n}k v IFDNE 9555E8555C62DCFD', '$-1\r\n'),
  step('SET {n}k v IFDEQ 9555e', '-ERR must be exactly 16 hexadecimal characters\r\n'),
  step('SET {n}k v8 IFDEQ 9555E8555C62DCFD GET', '$5\r\nhello\r\n'),
  step('DIGEST {n}k', '$16\r\n0cc76dbb41381419\r\n'),
  step('SET {n}none v IFDEQ 9555e8555c62dcfd', '$-1\r\n'),
  step('SET {n}k v XX IFDNE 9555e8555c62dcfd', '-ERR syntax error\r\n'),
  step('DELEX {n}k IFDNE 0cc76dbb41381419', ':0\r\n'),
  step('DELEX {n}k IFDEQ zzzzzzzzzzzzzzzz', ':0\r\n'),
  step('DELEX {n}k IFDEQ 0', '-ERR must be exactly 16 hexadecimal characters\r\n'),
  step('DELEX {n}k IFDEQ 0cc76dbb41381419', ':1\r\n'),
  step('SET {n}k hello IFDNE 9555e8555c62dcfd', '+OK\r\n'),
  step('DELEX {n}k IFDNE 0cc76dbb41381419', ':1\r\n'),
  step('HSET {n}k f v', ':1\r\n'),
  step('DIGEST {n}k', /^-WRONGTYPE /),
  step('SET {n}k v IFDNE 9555e8555c62dcfd', /^-WRONGTYPE /),
  step('DELEX {n}k IFEQ v', '-ERR Key should be of string type if conditions are specified\r\n'),
  step('DELEX {n}k', ':1\r\n'),
  // Field expiry (Redis 7.4); HGETDEL, HGETEX and HSETEX (Redis 8.0)
  step('HSET {n}h a 1 b 2 c 3', ':3\r\n'),
  step('HEXPIRE {n}h 100 FIELDS 2 a x', '*2\r\n:1\r\n:-2\r\n'),
  step('HTTL {n}h FIELDS 3 a b x', /^\*3\r\n:(99|100)\r\n:-1\r\n:-2\r\n$/),
  step('HPTTL {n}h FIELDS 1 a', /^\*1\r\n:(9\d{4}|100000)\r\n$/),
  step('HEXPIRE {n}h 100 NX FIELDS 1 a', '*1\r\n:0\r\n'),
  step('HEXPIRE {n}h 100 FIELDS 0', /^-ERR/),
  step('HEXPIRE {n}h x FIELDS 1 a', /^-ERR/),
  step('HPEXPIRE {n}h 200000 GT FIELDS 1 a', '*1\r\n:1\r\n'),
  step('HPEXPIRE {n}h 200000 XX FIELDS 1 b', '*1\r\n:0\r\n'),
  step('HEXPIREAT {n}h 4102444800 FIELDS 1 a', '*1\r\n:1\r\n'),
  step('HEXPIRETIME {n}h FIELDS 2 a b', '*2\r\n:4102444800\r\n:-1\r\n'),
  step('HPEXPIREAT {n}h 4102444800123 FIELDS 1 b', '*1\r\n:1\r\n'),
  step('HPEXPIRETIME {n}h FIELDS 1 b', '*1\r\n:4102444800123\r\n'),
  step('HPEXPIREAT {n}h 70368744177663 FIELDS 1 b', '*1\r\n:1\r\n'),
  step('HPEXPIREAT {n}h 70368744177664 FIELDS 1 b', /^-ERR invalid expire time in 'hpexpireat'/),
  step('HPERSIST {n}h FIELDS 3 a c x', '*3\r\n:1\r\n:-1\r\n:-2\r\n'),
  step('HEXPIRE {n}h 0 FIELDS 1 a', '*1\r\n:2\r\n'),
  step('HGET {n}h a', '$-1\r\n'),
  step('HTTL {n}none FIELDS 1 a', '*1\r\n:-2\r\n'),
  step('HGETDEL {n}h FIELDS 2 b x', '*2\r\n$1\r\n2\r\n$-1\r\n'),
  step('HGETEX {n}h EX 100 FIELDS 1 c', '*1\r\n$1\r\n3\r\n'),
  step('HTTL {n}h FIELDS 1 c', /^\*1\r\n:(99|100)\r\n$/),
  step('HSETEX {n}h EX 100 FIELDS 1 d 4', ':1\r\n'),
  step('HSETEX {n}h FNX FIELDS 1 d 5', ':0\r\n'),
  // Options after the fields, and errors (Redis 8.8)
  step('HEXPIRE {n}h 50 FIELDS 1 d GT', '*1\r\n:0\r\n'),
  step('HSETEX {n}h FIELDS 1 d 5 KEEPTTL FNX', ':0\r\n'),
  step('HGETEX {n}h FIELDS 1 d PERSIST', '*1\r\n$1\r\n4\r\n'),
  step('HTTL {n}h FIELDS 1 d', '*1\r\n:-1\r\n'),
  step('HEXPIRE {n}h 1 NX FIELDS 1 d XX', '-ERR Multiple condition flags specified\r\n'),
  step('HEXPIRE {n}h 1 FIELDS 1 d e', '-ERR unknown argument: e\r\n'),
  step('HGETEX {n}h FIELDS 2 d', '-ERR wrong number of arguments\r\n'),
  step('HSETEX {n}h FIELDS 1 d 5 EX', '-ERR missing expire time\r\n'),
  step('SET {n}k v', '+OK\r\n'),
  step('HEXPIRE {n}k x FIELDS 1 d', /^-WRONGTYPE /),
  step('HGETEX {n}k FOO FIELDS 1 d', /^-WRONGTYPE /),
  step('HGET {n}h d', '$1\r\n4\r\n'),
  step('HSETEX {n}h EX 0 FIELDS 1 d 5', ':1\r\n'),
  step('HGETEX {n}h EXAT 0 FIELDS 2 c d', '*2\r\n$1\r\n3\r\n$-1\r\n'),
  step('EXISTS {n}h', ':0\r\n'),
];
