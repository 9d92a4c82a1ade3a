/** Termination signals and their conventional exit codes (128 + signal number). */
export const TERMINATION_SIGNALS = { SIGINT: 130, SIGTERM: 143, SIGHUP: 129 } as const;
