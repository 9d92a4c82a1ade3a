/** The Redis version that rkv emulates, reported by INFO and HELLO. */
export const REDIS_VERSION = '7.4.0';
