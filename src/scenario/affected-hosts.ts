// Which hosts a step affects. A VM that stops on one of them afterwards counts as failed at the time of the step.

import type { StepKind } from './scenario.ts';

/** `hostsOfGuest`: the hosts that have a guest of the VM. */
export function affectedHosts(
  step: StepKind,
  hostsOfGuest: (vm: string) => readonly string[],
): readonly string[] {
  switch (step.kind) {
    case 'crash':
    case 'shutdown':
    case 'stopDaemon':
    case 'restartDaemon':
    case 'freeze':
    case 'freezeHost':
    case 'cutFromCeph':
    case 'failDisk':
    case 'slowDisk':
    case 'flakyDisk':
    case 'corruptDisk':
    case 'fillDisk':
    case 'restoreDisk':
    case 'pullDisk':
    case 'isolate':
    case 'dropLargeFrames':
      return [step.host];
    case 'partition':
      return step.groups.flat();
    case 'block':
      return [step.from, step.to];
    case 'killGuest':
    case 'hangGuest':
      return hostsOfGuest(step.vm);
    default:
      return [];
  }
}
