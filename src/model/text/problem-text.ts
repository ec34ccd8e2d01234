// A problem of the cluster status in words, for the CLI, mail and webhooks.

import { utcText } from '../calendar/local-time.ts';
import { roughDuration } from './rough-duration.ts';

interface Told {
  readonly title: string;
  readonly since: number | null;
  readonly forMs: number | null;
  readonly effects: readonly string[];
  readonly risk: string | null;
  readonly fix: string;
}

/** Such as `h3 is down (since 2026-01-31 14:30 UTC, 5 min ago)`. */
export function problemHeadline({ title, since, forMs }: Told): string {
  if (since === null || forMs === null) return title;
  return `${title} (since ${utcText(since)}, ${roughDuration(forMs)} ago)`;
}

/** What follows the headline. */
export function problemLines({ effects, risk, fix }: Told): string[] {
  return [...effects, ...(risk === null ? [] : [`At risk: ${risk}`]), `Next step: ${fix}`];
}
