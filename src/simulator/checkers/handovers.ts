// Checks that a host gives a guest up only if another host could run the VM then. Hosts learn of a fault some seconds
// late, so only an older fault counts against a handover.

import { layoutComponents } from '../../model/disk-copies.ts';
import type { HostId } from '../../model/ids.ts';
import { isObjectDisk, rbdDisks, specOf } from '../../model/vm/vm.ts';
import type { VirtualGuest } from '../world/guest/guest.ts';
import { Checker } from './checker.ts';

/** The longest time from a probe that has passed to the handover that it justifies, and a second more. */
const noticeMs = 12_000;

export class Handovers extends Checker {
  /** Since when each host has been seen without a daemon. */
  readonly #downSinceMs = new Map<HostId, number>();

  noteHosts(): void {
    const nowMs = this.world.nowMs();
    for (const { name, hasDaemon } of this.world.machines) {
      if (hasDaemon) this.#downSinceMs.delete(name);
      else if (!this.#downSinceMs.has(name)) this.#downSinceMs.set(name, nowMs);
    }
  }

  /** Why no host but `source` could run the guest's VM now, as a clause; null if one may be able to. */
  obstacle(source: HostId, guest: VirtualGuest): string | null {
    const { machines, ceph } = this.world;
    const nowMs = this.world.nowMs();
    const { disks = [] } = specOf(this.ledger.namespace(guest.vm) ?? { files: {} });
    const isUp = (host: HostId) => nowMs - (this.#downSinceMs.get(host) ?? nowMs) < noticeMs;
    const others = machines.map(({ name }) => name).filter((host) => host !== source && isUp(host));
    if (others.length === 0) return 'no other host was up';
    const images = rbdDisks(disks).map(({ image }) => image);
    const isSettled = images.length > 0 && nowMs - ceph.rados.changedAtMs >= noticeMs;
    if (isSettled && !others.some((host) => ceph.serves(host, images)))
      return 'no other host could use its images';
    const records = this.ledger.disks();
    for (const disk of disks.filter(isObjectDisk)) {
      const record = records.find(({ vm, name }) => vm === guest.vm && name === disk.name);
      if (record === undefined || disk.required === false) continue;
      const current = layoutComponents(record).filter(({ id }) => record.inSync.includes(id));
      if (!current.some(({ host }) => isUp(host)))
        return `no current replica of ${disk.name} was up`;
    }
    return null;
  }
}
