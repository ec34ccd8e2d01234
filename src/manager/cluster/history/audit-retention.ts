// The setting for how long audit records stay, and the event that says when some could not.

import { utcText } from '../../../model/calendar/local-time.ts';
import { type AuditClass, auditClasses } from '../../../model/monitoring/audit-retention.ts';
import { roundSize } from '../../../model/quantities.ts';
import type { Precondition } from '../../../model/settings/editor.ts';
import { auditKeepMs } from '../../../model/settings/settings.ts';
import type { HostContext } from '../../context/host.ts';
import type { ArchiveOptions } from './archive.ts';

const reportIntervalMs = 86_400_000;

export type RetentionContext = Pick<HostContext, 'self' | 'clock' | 'settings' | 'emit'>;

export function createAuditRetention({
  settings,
  upgrade,
}: Pick<HostContext, 'settings' | 'upgrade'>) {
  const get = () => ({ keepMs: auditKeepMs(settings) });
  return {
    get,
    async set(keepMs: number, condition?: Precondition) {
      upgrade.require('auditRetention');
      const written = await settings.change('auditRetention', () => ({ keepMs }), '', condition);
      return { ...get(), ...written };
    },
  };
}

export function auditPolicyOf(context: RetentionContext): ArchiveOptions['audit'] {
  const { self, clock, settings, emit } = context;
  const reportedAtMs = new Map<AuditClass, number>();
  return {
    // A host that has lost its settings may have lost a longer time with them.
    keepMs: () => (settings.isDamaged() ? Number.POSITIVE_INFINITY : auditKeepMs(settings)),
    onTrimmed(kind, untilAt) {
      if (clock.now() - (reportedAtMs.get(kind) ?? -Infinity) < reportIntervalMs) return;
      reportedAtMs.set(kind, clock.now());
      const { title, maxBytes } = auditClasses[kind];
      const text = `${self} removed audit records of ${title} up to ${utcText(untilAt)} before their time, because they filled ${roundSize(maxBytes)}`;
      emit('audit.trimmed', text, undefined, { class: kind, untilAt });
    },
  };
}
