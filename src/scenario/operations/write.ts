// The keys with which a scenario file spells the steps of planned operations.

import { formatSize } from '../../model/quantities.ts';
import { percentText, timeText } from '../check-text.ts';
import type { OperationStep } from './step-kinds.ts';

/** `undefined` leaves a key out. */
type Keys = Readonly<Record<string, string | boolean | readonly string[] | undefined>>;

export function operationKeys(step: OperationStep): Keys {
  const via = 'via' in step ? (step.via ?? undefined) : undefined;
  switch (step.kind) {
    case 'migrate': {
      const bandwidth = ifGiven(step.bandwidthBytesPerSecond, formatSize);
      return { migrate: step.vm, to: step.to ?? undefined, bandwidth, via };
    }
    case 'cancelMigration':
      return { cancelMigration: step.vm, via };
    case 'maintenance': {
      const { host, on, evacuateData, force } = step;
      return { maintenance: host, on, evacuateData, force, via };
    }
    case 'ha':
      return { ha: step.armed ? 'arm' : 'disarm', for: ifGiven(step.forMs, timeText), via };
    case 'timing':
      return { timing: step.profile, via };
    case 'protect':
      return { protect: step.vm, on: step.on, via };
    case 'addDisk':
      return { addDisk: step.vm, size: formatSize(step.sizeBytes), storage: step.storage, via };
    case 'removeDisk':
      return { removeDisk: step.vm, disk: step.disk, via };
    case 'resizeDisk':
      return { resizeDisk: step.vm, disk: step.disk, by: formatSize(step.addBytes), via };
    case 'createSnapshot':
    case 'revertSnapshot':
    case 'removeSnapshot':
      return { [step.kind]: step.vm, snapshot: step.snapshot, via };
    case 'backup':
    case 'suspend':
      return { [step.kind]: step.vm, via };
    case 'clone':
      return { clone: step.vm, as: step.as, via };
    case 'moveDisk':
      return { moveDisk: step.vm, disk: step.disk, to: step.to, via };
    case 'setVm':
      return {
        setVm: step.vm,
        memory: ifGiven(step.memoryBytes, formatSize),
        tag: step.tag ?? undefined,
        via,
      };
    case 'shutdown':
      return { shutdown: step.host };
    case 'shutdownCluster':
      return { shutdownCluster: step.via };
    case 'setLoad':
      return {
        setLoad: step.vm,
        cpu: ifGiven(step.cpu, percentText),
        memory: ifGiven(step.memory, percentText),
      };
    case 'failStart':
      return { failStart: step.vm, on: step.on ?? undefined, for: ifGiven(step.forMs, timeText) };
  }
}

function ifGiven(value: number | null | undefined, text: (value: number) => string) {
  return value === null || value === undefined ? undefined : text(value);
}
