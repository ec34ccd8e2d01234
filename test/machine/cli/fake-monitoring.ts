// Monitoring and webhooks of a fake manager.

import type { ClusterStatus, Monitoring } from '../../../src/manager/api.ts';
import { Webhooks } from '../../../src/manager/monitoring/webhooks.ts';
import { hostId, vmId } from '../../../src/model/ids.ts';
import { createClock } from '../../../src/platform/clock.ts';
import { createWebhookSender } from '../../../src/platform/net/webhook-sender.ts';
import { memorySettings } from '../../support/memory-settings.ts';
import { SilentLog } from '../../support/silent-log.ts';

export function fakeMonitoring(status: () => ClusterStatus): Monitoring {
  const guest = {
    vm: vmId('v1'),
    name: 'web',
    cpus: 2,
    memoryBytes: 2 ** 30,
    isReady: true,
    usage: { cpuMs: 1500, residentBytes: 2 ** 29 },
    disks: [{ disk: 'disk0', reads: 1, readBytes: 512, writes: 2, writtenBytes: 8192 }],
  };
  return {
    snapshot: async () => ({
      status: status(),
      isArmed: true,
      featureLevel: 2,
      toleratedHostFailures: 1,
      onHaNetwork: new Set([hostId('host-1')]),
      vmsByPower: new Map([['running', 1]]),
      vmsByProtection: new Map([['protected', 1]]),
      vmsByRedundancy: new Map([['degraded', 1]]),
      objects: { byState: new Map(), resyncing: 1, resyncBytesLeft: 4096, resyncBytesPerSecond: 0 },
      guests: [guest],
      events: new Map([['vm.started', 1]]),
    }),
    isReady: async () => true,
    onObservation: () => () => {},
  };
}

/** The real ones, of a host that has no events. */
export function loneWebhooks(): Webhooks {
  return new Webhooks({
    self: hostId('host-1'),
    cluster: 'test',
    onStop() {},
    log: new SilentLog(),
    settings: memorySettings(),
    upgrade: { require() {} },
    events: { emit() {}, onEvent: () => () => {} },
    clock: createClock(),
    webhookSender: createWebhookSender(),
  });
}
