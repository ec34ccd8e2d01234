// Reads what a guest reports of its memory through its balloon device (QEMU's docs/interop/virtio-balloon-stats.rst).

import type { GuestUsage } from '../../ports/hypervisor/migration.ts';
import type { QmpClient, QmpObject } from '../qmp/qmp.ts';
import { balloonId, balloonPollSeconds } from './machine-settings.ts';

/** The other measurements of the guest wait for this one. */
const timeoutMs = 500;
/** QEMU keeps the last report of a guest that has stopped sending them. */
const maxAgeSeconds = 15 * balloonPollSeconds;

/** Empty if the guest has no driver, or QEMU does not answer. */
export async function guestMemory(qmp: QmpClient): Promise<Pick<GuestUsage, 'memory'>> {
  const query = { path: `/machine/peripheral/${balloonId}`, property: 'guest-stats' };
  const report = (await qmp.execute('qom-get', query, timeoutMs).catch(() => ({}))) as QmpObject;
  if (!(Date.now() / 1000 - Number(report['last-update']) <= maxAgeSeconds)) return {};
  // A value that the guest leaves out is 2^64 - 1.
  const bytes = (name: string): number | undefined => {
    const value = (report['stats'] as QmpObject | undefined)?.[`stat-${name}-memory`];
    return Number.isSafeInteger(value) && Number(value) >= 0 ? Number(value) : undefined;
  };
  const [totalBytes, availableBytes] = [bytes('total'), bytes('available') ?? bytes('free')];
  if (totalBytes === undefined || availableBytes === undefined) return {};
  return { memory: { totalBytes, availableBytes: Math.min(availableBytes, totalBytes) } };
}
