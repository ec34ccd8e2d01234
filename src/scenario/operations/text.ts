// The description of a planned operation, and of the reply to it, in the trace of a run.

import { formatSize } from '../../model/quantities.ts';
import { percentText } from '../check-text.ts';
import type { OperationStep } from './step-kinds.ts';

export function operationText(step: OperationStep): string {
  const at = 'via' in step && step.via !== null ? ` at ${step.via}` : '';
  const during = (ms: number | null = null) => (ms === null ? '' : ` for ${ms / 1000} s`);
  switch (step.kind) {
    case 'migrate': {
      const { vm, to, bandwidthBytesPerSecond: bytes } = step;
      const limit = bytes === undefined ? '' : ` with at most ${formatSize(bytes)}/s`;
      return `a user migrates ${vm}${to === null ? '' : ` to ${to}`}${limit}${at}`;
    }
    case 'cancelMigration':
      return `a user cancels the migration of ${step.vm}${at}`;
    case 'maintenance':
      return `an administrator ${step.on ? 'begins' : 'ends'} maintenance of ${step.host}${at}`;
    case 'ha':
      return `an administrator ${step.armed ? 'arms' : 'disarms'} HA${during(step.forMs)}${at}`;
    case 'timing':
      return `an administrator sets the timing profile ${step.profile}${at}`;
    case 'protect':
      return `a user turns the protection of ${step.vm} ${step.on ? 'on' : 'off'}${at}`;
    case 'addDisk': {
      const what = { object: 'a disk', scratch: 'a scratch disk', ceph: 'a Ceph disk' }[
        step.storage
      ];
      return `a user adds ${what} of ${formatSize(step.sizeBytes)} to ${step.vm}${at}`;
    }
    case 'removeDisk':
      return `a user removes ${step.vm}/${step.disk}${at}`;
    case 'resizeDisk':
      return `a user grows ${step.vm}/${step.disk} by ${formatSize(step.addBytes)}${at}`;
    case 'createSnapshot':
      return `a user takes snapshot ${step.snapshot} of ${step.vm}${at}`;
    case 'revertSnapshot':
      return `a user reverts ${step.vm} to snapshot ${step.snapshot}${at}`;
    case 'removeSnapshot':
      return `a user removes snapshot ${step.snapshot} of ${step.vm}${at}`;
    case 'backup':
      return `a user backs up ${step.vm}${at}`;
    case 'clone':
      return `a user clones ${step.vm} as ${step.as}${at}`;
    case 'suspend':
      return `a user suspends ${step.vm}${at}`;
    case 'moveDisk':
      return `a user moves ${step.vm}/${step.disk} to ${step.to === 'ceph' ? 'Ceph' : 'the built-in store'}${at}`;
    case 'setVm':
      return `a user changes the definition of ${step.vm}${at}`;
    case 'shutdown':
      return `the operating system of ${step.host} shuts down`;
    case 'shutdownCluster':
      return `an administrator shuts the cluster down${at}`;
    case 'setLoad': {
      const cpu = step.cpu === null ? [] : [`${percentText(step.cpu)} of its CPUs`];
      const memory = step.memory === null ? [] : [`${percentText(step.memory)} of its memory`];
      return `${step.vm} uses ${[...cpu, ...memory].join(' and ')}`;
    }
    case 'failStart':
      return `starts of ${step.vm} fail on ${step.on?.join(', ') ?? 'all hosts'}${during(step.forMs)}`;
  }
}

/** What the user sees after `migrate`. */
export function migrationsText(
  all: readonly { readonly name: string; readonly to: string }[],
): string {
  return all.map(({ name, to }) => `${name} is migrating to ${to}`).join('; ');
}

export function maintenanceText({
  host,
  on,
}: {
  readonly host: string;
  readonly on: boolean;
}): string {
  return `${host} is ${on ? 'in' : 'out of'} maintenance`;
}

export function armedText({ armed }: { readonly armed: boolean }): string {
  return `HA is ${armed ? 'armed' : 'disarmed'}`;
}

export function timingText({ timingProfile }: { readonly timingProfile: string }): string {
  return `the timing profile is ${timingProfile}`;
}

export function clusterShutdownText({
  vms,
}: {
  readonly vms: readonly { readonly name: string }[];
}): string {
  const names = vms.map(({ name }) => name).join(', ');
  return names === '' ? 'no guest runs' : `these guests still run: ${names}`;
}
