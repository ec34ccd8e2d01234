// The audit log, as events. Refusals are limited, so that someone who may change nothing cannot push the changes out of
// the bounded history.

import type { AuditRecord, ClusterEvent, EventType } from '../../model/events.ts';
import { printable } from '../../model/text/printable.ts';
import type { AccessContext } from './context.ts';
import { RateLimit } from './rate-limit.ts';

const refusedResults = ['forbidden', 'unauthenticated', 'rate-limited'];
const refusalsPerMinute = 10;
const repeatIntervalMs = 10 * 60_000;

/** `console`: typing is a request for each key, so only the first in a while is recorded. `upload`: likewise
 * for the parts of an image. `account`: a change that every user may request, of the own password or tokens. */
export type AuditKind = 'change' | 'account' | 'console' | 'upload' | 'download' | 'login';

/** The VM that a request concerns. */
export type AuditedVm = Required<Pick<ClusterEvent, 'vm' | 'vmName'>>;

export type Audit = (kind: AuditKind, record: AuditRecord, text: string, vm?: AuditedVm) => void;

export function createAudit({ self, clock, addEvent }: AccessContext): Audit {
  const refusals = new RateLimit(clock, refusalsPerMinute);
  const repeats = new RateLimit(clock, 1, repeatIntervalMs);
  return (kind, audit, text, vm) => {
    const { userId, tokenId, source, path, result } = audit;
    const isDone = result === 'ok' || result === 'opened';
    const isOpenToAll = kind === 'login' || kind === 'account';
    const isRefused = refusedResults.includes(result) || (isOpenToAll && !isDone);
    if (isRefused && !refusals.take(kind === 'login' ? '' : (userId ?? ''))) return;
    const isRepeated = kind === 'console' || kind === 'upload';
    const use = [tokenId, source, path, result].join(' ');
    // A full table must not hide a first use.
    if (isRepeated && !repeats.take(use) && repeats.has(use)) return;
    const type: EventType = isRefused
      ? 'audit.refused'
      : `audit.${kind === 'console' || kind === 'login' || kind === 'download' ? kind : 'change'}`;
    addEvent({
      at: clock.wallTime(),
      host: self,
      type,
      ...vm,
      text: printable(text),
      audit,
    });
  };
}
