// Tracks which write, of which epoch, each replica of each block has received, from the stamps in the data. It sees
// every write to a component's file, whether from a guest, a resync or a reconciliation. Where a replica may have lost
// a write, it reads the device itself.

import type { ComponentId, HostId } from '../../../model/ids.ts';
import { type Component, components, type DiskRecord } from '../../../model/record.ts';
import type { VirtualDisk } from '../../world/disk/disk.ts';
import { blockBytes, type Stamp, sectorBytes, stampAt } from '../../world/guest/disk-truth.ts';
import { liveBlocks } from './live-blocks.ts';

/** The latest write of one block that a replica has received. */
export interface GivenBlock {
  /** Offset in the component's file. */
  offset: number;
  /** The serials of the writes that have come through the ring. */
  readonly ringed: Set<number>;
  last: Stamp;
  highestSerial: number;
}

export const fileOf = (component: ComponentId) => `components/${component}.data`;
/** The `.head` file that belongs to a data file. */
export const headOf = (file: string): string => file.replace(/data$/, 'head');
const prefix = 'components/';
const suffix = '.data';
/** The first byte of a stamp, which rules most blocks of zeros out quickly. */
const firstByte = 0x48;
const lastSector = blockBytes - sectorBytes;

/** By component, and by the number of the block in the guest's disk. */
type Given = Map<ComponentId, Map<number, GivenBlock>>;

export class Replicas {
  /** The disk of the host that has this file, or that replaced the one which had it. */
  readonly #device: (host: HostId, file: string) => VirtualDisk | null;
  readonly #given: Given = new Map();
  readonly #buffer = new Uint8Array(sectorBytes);

  constructor(device: (host: HostId, file: string) => VirtualDisk | null) {
    this.#device = device;
  }

  /** The component whose data the file holds; null: none. */
  static componentOf(file: string): ComponentId | null {
    if (!file.startsWith(prefix) || !file.endsWith(suffix)) return null;
    return file.slice(prefix.length, -suffix.length) as ComponentId;
  }

  /** Calls `each` for every whole stamped block, with the stamp that the replica had before. `isAtHome`: whether a
   * guest has written this stamp to this place. */
  wrote(
    component: ComponentId,
    offset: number,
    bytes: Uint8Array,
    isAtHome: (stamp: Stamp, offset: number) => boolean,
    each: (stamp: Stamp, before: Stamp | null) => void,
    isToRing = false,
  ): void {
    const first = (blockBytes - (offset % blockBytes)) % blockBytes;
    for (let at = first; at + blockBytes <= bytes.length; at += blockBytes) {
      if (bytes[at] !== firstByte) continue;
      const stamp = stampAt(bytes, at);
      if (stamp === null || !isAtHome(stamp, offset + at)) continue;
      const known = this.given(component, stamp.block);
      // A drain brings nothing new.
      if (!isToRing && known?.ringed.has(stamp.serial) === true) {
        known.offset = offset + at;
        continue;
      }
      const before = this.#give(component, offset + at, stamp);
      if (isToRing) this.given(component, stamp.block)?.ringed.add(stamp.serial);
      each(stamp, before);
    }
  }

  given(component: ComponentId, block: number): GivenBlock | null {
    return this.#given.get(component)?.get(block) ?? null;
  }

  /** Whether the replica has this write of the block now, judged by what it has received or by what is on its
   * device. */
  holds(component: Component, stamp: Stamp): boolean {
    const given = this.given(component.id, stamp.block);
    if (given === null) return false;
    return given.last.serial === stamp.serial || this.#isOnDevice(component, given, stamp);
  }

  /** Whether the replica's device has this write, and would lose it with its power. */
  hasUnsynced(component: Component, stamp: Stamp): boolean {
    const given = this.given(component.id, stamp.block);
    if (given === null || !this.#isOnDevice(component, given, stamp)) return false;
    return !this.isDurable(component, stamp);
  }

  #isOnDevice(component: Component, given: GivenBlock, stamp: Stamp): boolean {
    const file = fileOf(component.id);
    const device = this.#device(component.host, file);
    const live = this.#inRing(device, file, given, 'content');
    if (live !== undefined) return live === stamp.serial;
    const content = device?.files.get(file)?.content;
    content?.read(given.offset, this.#buffer);
    return content !== undefined && stampAt(this.#buffer, 0)?.serial === stamp.serial;
  }

  /** Whether this write of the block, or a later one, would survive a loss of power. Bits that flipped afterwards, a
   * damaged file and a device that was taken away with the write, do not count. */
  isDurable(component: Component, stamp: Stamp): boolean {
    const given = this.given(component.id, stamp.block);
    const file = fileOf(component.id);
    const device = this.#device(component.host, file);
    if (given === null || device === null) return false;
    if (device.damagedFiles.has(file)) return true;
    const live = this.#inRing(device, file, given, 'durable');
    if (live !== undefined) return live >= stamp.serial;
    return [0, lastSector].every(
      (sector) =>
        device.readDurable(file, given.offset + sector, this.#buffer) &&
        (stampAt(this.#buffer, 0)?.serial ?? 0) >= stamp.serial,
    );
  }

  /** The serial of the write of this block that the ring has. */
  #inRing(
    device: VirtualDisk | null,
    file: string,
    given: GivenBlock,
    state: 'content' | 'durable',
  ): number | undefined {
    if (device === null || given.ringed.size === 0) return undefined;
    const stamps = liveBlocks(device, file, state)
      .values()
      .map((bytes) => stampAt(bytes, 0));
    return stamps.find((one) => one?.block === given.last.block)?.serial;
  }

  /** The object was deleted. */
  forget(record: DiskRecord): void {
    for (const one of components(record.blueprint)) this.#given.delete(one.id);
  }

  #give(component: ComponentId, offset: number, stamp: Stamp): Stamp | null {
    const blocks = this.#given.getOrInsertComputed(component, () => new Map());
    const known = blocks.get(stamp.block);
    if (known === undefined) {
      blocks.set(stamp.block, {
        offset,
        ringed: new Set(),
        last: stamp,
        highestSerial: stamp.serial,
      });
      return null;
    }
    const before = known.last;
    known.last = stamp;
    known.offset = offset;
    known.highestSerial = Math.max(known.highestSerial, stamp.serial);
    return before;
  }
}
