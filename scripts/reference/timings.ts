// docs/reference/timings.md.

import { haLimits } from '../../src/ha/limits.ts';
import { timings } from '../../src/model/limits.ts';
import { formatDuration } from '../../src/model/quantities.ts';
import { type FailoverTimings, fastTimings } from '../../src/model/settings/timing-profile.ts';
import { code, page, table } from './markdown.ts';

const range = ({ minMs, maxMs }: { minMs: number; maxMs: number }): string =>
  `${formatDuration(minMs)} to ${formatDuration(maxMs)}`;

/** The last heartbeat before a fault is up to one interval old. */
const afterFault = ({ heartbeatIntervalMs }: FailoverTimings, maxMs: number): string =>
  range({ minMs: maxMs - heartbeatIntervalMs, maxMs });

function profileRows(): string[][] {
  const profiles = [timings, fastTimings];
  const keys = Object.keys(fastTimings) as (keyof FailoverTimings)[];
  return [
    ...keys.map((key) => [
      code(key.slice(0, -2)),
      ...profiles.map((it) => formatDuration(it[key])),
    ]),
    [
      'The lease of a dead host expires after',
      ...profiles.map((it) => afterFault(it, it.leaseDurationMs)),
    ],
    [
      'Guests are paused by a stall or outage of',
      ...profiles.map((it) => afterFault(it, it.leaseDurationMs - it.safetyMarginMs)),
    ],
    [
      'A host without a master stands for election after',
      ...[haLimits.electionWaitMs, haLimits.fastElectionWaitMs].map(formatDuration),
    ],
  ];
}

const fixed = {
  'Concurrent starts on a host in a failover': `${haLimits.startsAtFirst} at first, then ${haLimits.startsAtLeast} to ${haLimits.startsAtMost}; fewer if they take more than ${formatDuration(haLimits.slowStartMs)}`,
  'Prestarted guests on a host': String(haLimits.prestartsPerHost),
  'Wait for a host to say which VMs it reaches': range(haLimits.reachTimeout),
  'Wait for a start': `${formatDuration(haLimits.startTimeoutMs)}, or ${formatDuration(haLimits.longestStartMs)} while the host reports that it is starting the VM`,
  'Wait for the VMs in `after`': formatDuration(haLimits.dependencyMs),
  'Back-off after a failed start': range(haLimits.retry),
  'A crash loop': `${haLimits.quickFailures} guests in a row that exit within ${formatDuration(haLimits.settledMs)}`,
  'Back-off in a crash loop': range(haLimits.quickPause),
  'Running time after which failed attempts are forgotten': formatDuration(haLimits.forgetMs),
  'Restarts of a hung guest': `${haLimits.hungRestarts} in ${formatDuration(haLimits.hungWindowMs)}`,
  'Back-off after a failed write of the protection state': range(haLimits.protectRetry),
  'Check of all waiting VMs, in case a notification was lost': `every ${formatDuration(haLimits.slowPollMs)}`,
};

export function timingsPage(): string {
  return page('Timings', 'src/model/settings/timing-profile.ts and src/ha/limits.ts', [
    '## Profiles',
    "[`holdfast ha timing`](../operating/ha.md#faster-failover) selects the profile. `default` uses the timings in each host's [configuration](configuration.md#timings).",
    table(['', '`default`', '`fast`'], profileRows()),
    '## High availability',
    'These values cannot be configured.',
    table(['Item', 'Value'], Object.entries(fixed)),
  ]);
}
