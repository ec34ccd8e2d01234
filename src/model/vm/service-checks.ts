// Service checks tell whether a VM does its job, which a running guest alone does not prove. They exist from feature
// level 3 on. See docs/internals/protocols/service-checks.md.

/** Changes apply to the running guest. */
export interface CheckSettings {
  /** As users write them: `tcp:5432`, `http:8080/health`, `exec:pg_isready`. Absent if there is none. */
  readonly checks?: readonly string[];
  readonly checkIntervalMs?: number;
  /** How long after a boot the checks may fail. */
  readonly checkGraceMs?: number;
  /** Absent: `report`. */
  readonly whenFailing?: 'report' | 'restart';
}

/** `starting` ends with the grace period at the latest. `unknown`: the host cannot run a check. */
export const serviceStates = ['starting', 'serving', 'failing', 'unknown'] as const;

export type ServiceStatus = {
  readonly state: (typeof serviceStates)[number];
  /** Which check does not pass, and why. It has neither a command's text nor its output. */
  readonly problem?: string;
};

export const checkLimits = {
  maxChecks: 8,
  maxLength: 1024,
  intervalMs: { min: 1000, usual: 10_000, max: 3_600_000 },
  graceMs: { min: 1000, usual: 120_000, max: 3_600_000 },
  timeoutMs: 5000,
  /** Rounds that must fail in a row. */
  failures: 3,
} as const;
