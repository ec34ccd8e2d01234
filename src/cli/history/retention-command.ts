// `holdfast cluster audit-retention`.

import type { Command } from '@commander-js/extra-typings';
import { auditKeepText, auditLimits, keepDays } from '../../model/monitoring/audit-retention.ts';
import { confirmLoss } from '../shell/confirm.ts';
import type { Session } from '../shell/session.ts';
import { pendingText } from '../tables/pending.ts';
import { durationBetween } from '../values/quantity-arguments.ts';

const line = ({ keepMs }: { keepMs: number }): string => `${auditKeepText(keepMs)}.\n`;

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
      const present = () => session.call('GET /v1/cluster/audit-retention');
      if (keepMs === undefined) return session.print(await present(), line);
      const question = async (): Promise<string | null> => {
        const from = (await present()).keepMs;
        const text = `Shorten the time from ${keepDays(from)} to ${keepDays(keepMs)} days`;
        return keepMs < from ? text : null;
      };
      if (!yes) await confirmLoss(session.io, 'cluster audit-retention', question);
      const change = await session.call('PUT /v1/cluster/audit-retention', { body: { keepMs } });
      session.print(change, () => line(change) + pendingText(session.io, change));
    });
}
