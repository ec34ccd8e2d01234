// Checks that a time daemon keeps this machine's clock right, and that the hosts' clocks agree.

import { hasWrongClock, offsetText, synchroniseText } from '../../model/monitoring/clocks.ts';
import { isClockSynchronised } from '../../platform/linux/time-sync.ts';
import { type Finding, findingsOf, type Subject } from './finding.ts';

const { ok, skipped, warning } = findingsOf('clock');

export async function checkClock(
  { status }: Pick<Subject, 'status'>,
  isSynchronised = isClockSynchronised(),
): Promise<Finding[]> {
  return [synchronisation(isSynchronised), ...agreement(status?.hosts ?? [])];
}

function synchronisation(isSynchronised: boolean | null): Finding {
  if (isSynchronised === null)
    return skipped('The kernel does not say if its clock is synchronised');
  if (isSynchronised) return ok('The clock is synchronised');
  return warning(
    'The clock is not synchronised',
    'Run `apt-get install chrony`. If a time daemon runs already, check that it reaches its servers.',
    'clock-unsynchronised',
  );
}

function agreement(hosts: NonNullable<Subject['status']>['hosts']): Finding[] {
  const known = hosts.filter(({ clockOffsetMs }) => typeof clockOffsetMs === 'number');
  const odd = known.filter(hasWrongClock);
  if (odd.length === 0)
    return known.length < 2 ? [] : [ok(`The clocks of ${known.length} hosts agree`)];
  return odd.map(({ name, clockOffsetMs }) =>
    warning(
      `The clock of ${name} is ${offsetText(clockOffsetMs ?? 0)}, compared with the cluster's time`,
      `${synchroniseText}.`,
      'clock-skew',
    ),
  );
}
