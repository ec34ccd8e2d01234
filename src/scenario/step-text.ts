// The description of a step in the trace of a run.

import { policyText } from '../model/policy.ts';
import { isCephStep } from './ceph/step-kinds.ts';
import { cephStepText } from './ceph/text.ts';
import { operationText } from './operations/text.ts';
import type { Network, NetworkChoice, Step, StepKind } from './scenario.ts';

export function stepText(step: StepKind | Step): string {
  const on = (network: NetworkChoice) =>
    network === 'both' ? 'both networks' : `the ${name(network)} network`;
  const at = ({ via }: { readonly via: string | null }) => (via === null ? '' : ` at ${via}`);
  switch (step.kind) {
    case 'partition':
      return `${on(step.network)} ${verb(step.network, 'split')}: ${step.groups.map((group) => group.join(' ')).join(' | ')}`;
    case 'block':
      return `${on(step.network)} ${verb(step.network, 'carry')} nothing from ${step.from} to ${step.to}`;
    case 'isolate':
      return `${step.host} is cut off from ${on(step.network)}`;
    case 'dropLargeFrames':
      return `${on(step.network)} ${verb(step.network, 'carry')} no large frames to or from ${step.host}`;
    case 'heal':
      return `${on(step.network)} ${step.network === 'both' ? 'are' : 'is'} healed`;
    case 'crash':
      return `${step.host} loses its power`;
    case 'boot':
      return `${step.host} has power again`;
    case 'stopDaemon':
      return `the daemon of ${step.host} is killed`;
    case 'startDaemon':
      return `the daemon of ${step.host} is started`;
    case 'restartDaemon':
      return `the daemon of ${step.host} is restarted`;
    case 'prepareRestart':
      return `an administrator prepares ${step.host} for ${step.forMs / 1000} s without its daemon`;
    case 'removeHost':
      return `an administrator removes ${step.host} from the cluster${at(step)}`;
    case 'freeze':
      return `${stalled(step.thread)} of ${step.host} stalls for ${step.forMs / 1000} s`;
    case 'freezeHost':
      return `${step.host} freezes for ${step.forMs / 1000} s, with its guests and their guards`;
    case 'killGuest':
      return `the guest of ${step.vm} is killed`;
    case 'hangGuest':
      return `the guest of ${step.vm} hangs`;
    case 'powerOff':
      return `a user powers ${step.vm} off${at(step)}`;
    case 'powerOn':
      return `a user powers ${step.vm} on${at(step)}`;
    case 'removeVm':
      return `a user removes ${step.vm}${at(step)}`;
    case 'createVm':
      return `a user recreates ${step.vm}${at(step)}`;
    case 'setPolicy':
      return `a user gives ${step.vm}/${step.disk} the policy ${policyText(step.policy)}`;
    case 'serveDisk':
      return `a user serves ${step.vm}/${step.disk} for ${step.forMs / 1000} s${at(step)}`;
    case 'failDisk':
      return `${disk(step)} fails`;
    case 'repairDisk':
      return step.device === undefined
        ? `${step.host} gets an empty disk`
        : `an empty disk replaces ${disk(step)}`;
    case 'slowDisk':
      return step.byMs === 0
        ? `${disk(step)} is fast again`
        : `${disk(step)} is slower by ${step.byMs} ms`;
    case 'flakyDisk':
      return step.errorShare === 0
        ? `${disk(step)} stops returning errors`
        : `${disk(step)} fails ${step.errorShare * 100}% of its requests`;
    case 'corruptDisk':
      return `${disk(step)} gets corrupt blocks`;
    case 'fillDisk':
      return `${disk(step)} is full`;
    case 'freeDisk':
      return `${disk(step)} has free space again`;
    case 'imageDisk':
      return `an image of ${disk(step)} is taken`;
    case 'restoreDisk':
      return `${disk(step)} is restored from the image of ${disk({ ...step, host: step.of })}`;
    case 'pullDisk':
      return `${disk(step)} is unplugged`;
    case 'plugDisk':
      return `${disk(step)} is plugged back in`;
    default:
      return isCephStep(step) ? cephStepText(step) : operationText(step);
  }
}

function disk(step: { readonly host: string; readonly device?: string }): string {
  return step.device === undefined
    ? `the disk of ${step.host}`
    : `device ${step.device} of ${step.host}`;
}

function verb(network: string, base: 'split' | 'carry'): string {
  if (network === 'both') return base;
  return base === 'split' ? 'splits' : 'carries';
}

function name(network: Network): string {
  return network === 'ha' ? 'HA' : network;
}

/** What the administrator sees after `prepareRestart`. */
export function preparedText(
  vms: readonly { readonly name: string; readonly problem: string | null }[],
): string {
  const texts = vms.map(({ name, problem }) =>
    problem === null ? `${name} is prepared` : `${name} is not prepared: ${problem}`,
  );
  return texts.length === 0 ? 'there are no VMs' : texts.join('; ');
}

function stalled(thread: 'control' | number | undefined): string {
  if (thread === undefined) return 'the daemon';
  return thread === 'control' ? 'the control thread' : `I/O worker ${thread}`;
}
