// What a host reports about its build and its feature level.

import { type Build, isLevel, type Levels, readLevels } from '../../../model/feature-level.ts';
import type { JsonValue } from '../../../model/json.ts';

export type LevelReport = Build & {
  /** What is in effect on the host. */
  readonly current: Levels;
  /** What is durable there. */
  readonly saved: Levels;
  /** Why the host cannot save higher levels, or null. */
  readonly problem: string | null;
};

/** Returns null if the value is not a report. */
export function readReport(value: JsonValue): LevelReport | null {
  const fields = (value ?? {}) as Partial<Record<keyof LevelReport, JsonValue>>;
  const { version, supportedLevel, problem } = fields;
  const current = readLevels(fields.current);
  const saved = readLevels(fields.saved);
  if (typeof version !== 'string' || !isLevel(supportedLevel)) return null;
  if (current === null || saved === null) return null;
  return {
    version,
    supportedLevel,
    current,
    saved,
    problem: typeof problem === 'string' ? problem : null,
  };
}
