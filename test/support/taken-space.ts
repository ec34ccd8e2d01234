// Makes a simulated device look as if gigabytes had been written to it, without the memory and time that this would take.

import type { Cluster } from './cluster.ts';

function addTo(owner: object, getter: string, bytes: () => number): void {
  const known =
    Object.getOwnPropertyDescriptor(owner, getter) ??
    Object.getOwnPropertyDescriptor(Object.getPrototypeOf(owner), getter);
  const get = () => known?.get?.call(owner) + bytes();
  Object.defineProperty(owner, getter, { get, configurable: true });
}

interface Taken {
  /** Its first replica on the device takes the space. Absent: another program does. */
  readonly vm?: string;
  readonly bytes?: number;
  readonly bytesPerSecond?: number;
}

/** Takes space on the host's main device from now on. Returns a function that ends the growth. */
export function takeSpace(cluster: Cluster, host: string, taken: Taken): () => void {
  const { vm, bytes = 0, bytesPerSecond = 0 } = taken;
  const { virtual, manager } = cluster.machine(host);
  const fromMs = cluster.now();
  let untilMs = Infinity;
  const now = () =>
    bytes + Math.floor((bytesPerSecond * (Math.min(cluster.now(), untilMs) - fromMs)) / 1000);
  addTo(virtual.disk, 'usedBytes', now);
  if (vm !== undefined) {
    const replica = manager.object(`${vm}/disk0`).components.find((one) => one.host === host);
    const file = virtual.disk.files.get(`components/${replica?.component}.data`);
    if (file === undefined) throw new Error(`${host} has no replica of ${vm}`);
    addTo(file.content, 'heldBytes', now);
  }
  return () => void (untilMs = cluster.now());
}
