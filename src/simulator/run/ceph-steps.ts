// Applies the steps that affect Ceph to the simulated world.

import type { CephStep } from '../../scenario/ceph/step-kinds.ts';
import type { VirtualCeph } from '../world/ceph/ceph.ts';

export function applyToCeph(ceph: VirtualCeph, step: CephStep): void {
  const { rados } = ceph;
  switch (step.kind) {
    case 'stopOsd':
      return rados.stopOsds(...step.osds);
    case 'startOsd':
      return rados.startOsds(...step.osds);
    case 'freezeOsd':
      return rados.freezeOsds(...step.osds);
    case 'thawOsd':
      return rados.thawOsds(...step.osds);
    case 'stopMonitors':
    case 'startMonitors':
      return rados.setMonitors(step.kind === 'startMonitors');
    case 'fillPool':
    case 'freePool':
      return rados.setFull(step.kind === 'fillPool');
    case 'revokeKey':
    case 'restoreKey':
      ceph.isKeyRevoked = step.kind === 'revokeKey';
      return;
    case 'cutFromCeph':
      return rados.cut(step.host, step.only);
    case 'reconnectToCeph':
      return rados.reconnect(step.host);
  }
}
