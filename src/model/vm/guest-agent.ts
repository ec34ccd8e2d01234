// The limits of what users ask of a guest's agent.

export const agentLimits = {
  defaultTimeoutMs: 30_000,
  maxTimeoutMs: 600_000,
  /** Of each of standard output and standard error. */
  maxOutputBytes: 256 * 1024,
  maxInputLength: 64 * 1024,
} as const;
