// The description of a step that affects Ceph, in the trace of a run.

import type { CephStep } from './step-kinds.ts';

export function cephStepText(step: CephStep): string {
  switch (step.kind) {
    case 'stopOsd':
      return `${osdsAre(step.osds)} killed`;
    case 'startOsd':
      return `${osdsAre(step.osds)} started`;
    case 'freezeOsd':
      return `${osdsAre(step.osds)} frozen`;
    case 'thawOsd':
      return `${osdsAre(step.osds)} thawed`;
    case 'stopMonitors':
      return "Ceph's monitors are killed";
    case 'startMonitors':
      return "Ceph's monitors are started";
    case 'fillPool':
      return "Ceph's pool is full";
    case 'freePool':
      return "Ceph's pool has free space again";
    case 'revokeKey':
      return "Holdfast's Ceph key is revoked";
    case 'restoreKey':
      return "Holdfast's Ceph key is valid again";
    case 'cutFromCeph': {
      const parts = { monitors: "Ceph's monitors", osds: "Ceph's OSDs" };
      return `${step.host} is cut off from ${step.only === undefined ? 'Ceph' : parts[step.only]}`;
    }
    case 'reconnectToCeph':
      return `${step.host} reaches Ceph again`;
  }
}

function osdsAre(osds: readonly number[]): string {
  return `${osds.map((id) => `osd.${id}`).join(', ')} ${osds.length === 1 ? 'is' : 'are'}`;
}
