/** Signals by which people and supervisors end a process, and the exit code of each: 128 and n. */
export const ENDING_SIGNALS = { SIGINT: 130, SIGTERM: 143, SIGHUP: 129 } as const;
