// The limits of migrations as option values, and `holdfast cluster migration`, which sets their defaults.

import type { Command } from '@commander-js/extra-typings';
import {
  downtimeRange,
  maxBandwidthBytesPerSecond,
  minBandwidthBytesPerSecond,
} from '../../model/ha/migration.ts';
import { formatDuration, formatSize } from '../../model/quantities.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { pairs } from '../shell/tables.ts';
import { durationBetween, rateIn } from '../values/quantity-arguments.ts';

export const bandwidth = rateIn({
  minBytes: minBandwidthBytesPerSecond,
  maxBytes: maxBandwidthBytesPerSecond,
});

export const downtime = durationBetween(downtimeRange.minMs, downtimeRange.maxMs);

export function addMigrationLimits(cluster: Command, session: Session): void {
  cluster
    .command('migration')
    .description('Show or set the default limits of live migrations')
    .option(
      '--max-downtime <duration>',
      "the longest pause for the rest of a guest's memory",
      downtime,
    )
    .option('--bandwidth <size>', 'memory per second for each migration, or `none`', (text) =>
      text === 'none' ? text : bandwidth(text),
    )
    .note('They also apply to evacuations and automatic migrations.')
    .examples(
      'holdfast cluster migration',
      'holdfast cluster migration --max-downtime 2s --bandwidth 500MiB',
    )
    .action(async (options) => {
      const body = defined({
        maxDowntimeMs: options.maxDowntime,
        bandwidthBytesPerSecond: options.bandwidth === 'none' ? null : options.bandwidth,
      });
      const limits = await (Object.keys(body).length === 0
        ? session.call('GET /v1/cluster/migration')
        : session.call('PATCH /v1/cluster/migration', { body }));
      session.print(limits, ({ maxDowntimeMs, bandwidthBytesPerSecond: bytes }) =>
        pairs(session.io, [
          ['Maximum downtime', formatDuration(maxDowntimeMs)],
          ['Bandwidth', bytes === null ? 'no limit' : `${formatSize(bytes)}/s`],
        ]),
      );
    });
}
