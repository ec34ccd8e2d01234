// `holdfast cluster audit-retention`.

import type { Command } from '@commander-js/extra-typings';
import { auditKeepText, auditLimits, keepDays } from '../../model/monitoring/audit-retention.ts';
import { confirmLoss } from '../shell/confirm.ts';
import type { Session } from '../shell/session.ts';
import { pendingText } from '../tables/pending.ts';
import { durationBetween } from '../values/quantity-arguments.ts';

const line = ({ keepMs }: { keepMs: number }): string => `${auditKeepText(keepMs)}.\n`;

/** Asks at a terminal if the time is shorter than the present one. */
export function confirmAuditRetention({ io, call }: Session, keepMs: number): Promise<void> {
  return confirmLoss(io, 'cluster audit-retention', async () => {
    const from = (await call('GET /v1/cluster/audit-retention')).keepMs;
    const text = `Shorten the audit retention from ${keepDays(from)} to ${keepDays(keepMs)} days`;
    return keepMs < from ? text : null;
  });
}

export function addAuditRetention(cluster: Command, session: Session): void {
  cluster
    .command('audit-retention')
    .description('Show or set how long audit records stay')
    .argument(
      '[time]',
      'from 90d to 3650d',
      durationBetween(auditLimits.minKeepMs, auditLimits.maxKeepMs),
    )
    .option('-y, --yes', 'do not ask before shortening the time')
    .examples('holdfast cluster audit-retention', 'holdfast cluster audit-retention 730d')
    .action(async (keepMs, { yes }) => {
      if (keepMs === undefined)
        return session.print(await session.call('GET /v1/cluster/audit-retention'), line);
      if (!yes) await confirmAuditRetention(session, keepMs);
      const change = await session.call('PUT /v1/cluster/audit-retention', { body: { keepMs } });
      session.print(change, () => line(change) + pendingText(session.io, change));
    });
}
