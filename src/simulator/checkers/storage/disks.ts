// Checks the invariants of disk writes: which replicas may be written, and which must hold a write when it is
// acknowledged to the guest. The newest committed record alone says which replicas are in sync.

import { mergeablePair } from '../../../model/disk-copies.ts';
import type { ComponentId, Epoch, HostId, ObjectId, VmId } from '../../../model/ids.ts';
import { crc32 } from '../../../model/primitives/crc32.ts';
import {
  type Component,
  compareFences,
  type DiskRecord,
  type NamespaceRecord,
} from '../../../model/record.ts';
import { placeOf } from '../../../model/storage/overlay-layout.ts';
import { liveRestoreOf } from '../../../model/vm/snapshot.ts';
import { objectDisks, pathDisks, rbdDisks, specOf } from '../../../model/vm/vm.ts';
import type { Point } from '../../../ports/probe.ts';
import { dataFileBytes, logAreaFor, ownerOf } from '../../../storage/component/layout.ts';
import { decodeRecord } from '../../../storage/component/ring/ring-format.ts';
import { blockBytes, type Stamp } from '../../world/guest/disk-truth.ts';
import type { Ledger } from '../ledger.ts';
import type { Report } from '../violation.ts';
import { Replicas } from './replicas.ts';

type InSyncChanged = Extract<Point, { at: 'disk.inSyncChanged' }>;

interface Writer {
  readonly vm: VmId;
  readonly name: string;
  readonly epoch: Epoch;
  topLayer?(disk: number): string | undefined;
  hadLayers?(disk: number): boolean;
}

export class Disks {
  readonly #ledger: Ledger;
  readonly #copies: Replicas;
  readonly #readEpoch: (vm: VmId) => number;
  readonly #report: Report;
  /** The number of each VM in the stamps of its guests. */
  readonly #numbers = new Map<VmId, number>();
  /** For each disk, the last change of its record that was answered to each host. */
  readonly #answered = new Map<ObjectId, Map<HostId, DiskRecord>>();

  /** By VM: its last acknowledged write, and the disk of that. */
  readonly #lastWrites = new Map<VmId, { readonly disk: ObjectId; readonly stamp: Stamp }>();
  /** The epoch of each disk's last opening that succeeded. */
  readonly #openedAt = new Map<ObjectId, Epoch>();
  readonly #firstOpenedAt = new Map<ObjectId, Epoch>();

  /** `readEpoch`: the newest epoch of which a guest has read anything. */
  constructor(ledger: Ledger, copies: Replicas, readEpoch: (vm: VmId) => number, report: Report) {
    this.#ledger = ledger;
    this.#copies = copies;
    this.#readEpoch = readEpoch;
    this.#report = report;
  }

  wrote(host: HostId, file: string, offset: number, bytes: Uint8Array): void {
    const isToRing = file.endsWith('.ring');
    const component = Replicas.componentOf(file.replace(/ring$/, 'data'));
    if (component === null) return;
    const give = (at: number, content: Uint8Array): void =>
      this.#copies.wrote(
        component,
        at,
        content,
        (stamp, place) => this.#isAtHome(component, stamp, place),
        (stamp, before) => this.#checkStale(host, component, stamp, before),
        isToRing,
      );
    if (!isToRing) return give(offset, bytes);
    const record = decodeRecord(ownerOf(component), bytes.slice(), crc32);
    for (const [block, content] of record?.blocks ?? []) give(block * blockBytes, content);
  }

  /** Whether a guest has written this stamp to this place. A flipped bit can produce a stamp of another place: a block
   * that is corrupt on all replicas may be accepted as it is after a crash (docs/internals/protocols/checksums.md, "Checksums"), and
   * is nobody's write. */
  #isAtHome(component: ComponentId, stamp: Stamp, offset: number): boolean {
    const record = this.#ledger.diskOf(component);
    if (record === null) return true;
    const number = this.#numbers.get(record.vm) ?? stamp.vm;
    if (number !== stamp.vm || record.name.split('-')[0] !== `disk${stamp.disk}`) return false;
    return record.blueprint.mirrors.every(({ stripes }) =>
      stripes.every((one, stripe) => {
        if (one.id !== component) return true;
        const home = offsetIn(record, stripe, stamp.block);
        return home !== null && offset >= home && offset <= home + maxShiftIn(one);
      }),
    );
  }

  /** Bytes of an older epoch may still reach an in-sync replica. A reconciliation continues, region by region, after
   * the guest has read other regions, and a replica may receive what it already has. In either case another replica of
   * the stripe has these very bytes. So has a retired one from which a block is restored. If they come from an
   * older writer, no other replica has them. */
  #checkStale(host: HostId, component: ComponentId, stamp: Stamp, before: Stamp | null): void {
    const record = this.#ledger.diskOf(component);
    if (record === null) return;
    // A guest that was started without this disk has read others only.
    const readEpoch = Math.min(this.#readEpoch(record.vm), this.#openedAt.get(record.id) ?? 0);
    if (stamp.epoch >= readEpoch) return;
    // A write that is older than a snapshot's layer was read below it and written back, as by a guest's conversion.
    const isLayer = record.name.includes('-');
    if (isLayer && stamp.epoch < (this.#firstOpenedAt.get(record.id) ?? 0)) return;
    if (before?.serial === stamp.serial || !record.inSync.includes(component)) return;
    const others = copiesOf(record, stripeOf(record, stamp.block)).filter(
      (one) => one.id !== component,
    );
    if ([...others, ...(record.retired ?? [])].some((one) => this.#copies.holds(one, stamp)))
      return;
    // A disk move copies the writes of any epoch to its target, which is not yet a disk of the VM. So does a merge.
    const namespace = this.#ledger.namespace(record.vm);
    if (namespace?.disks.includes(record.id) === false) return;
    if (namespace && specOf(namespace).snapshots?.some(({ state }) => state === 'removing')) return;
    // And a live restore, below the layers.
    if (namespace && liveRestoreOf(specOf(namespace))?.disks[record.name] !== undefined) return;
    this.#report(
      'no-stale-write',
      `${record.vm} ${record.name} block ${stamp.block}: write ${stamp.serial} of epoch ${stamp.epoch} reached the in-sync replica on ${host} after a guest of epoch ${readEpoch} had read`,
    );
  }

  /** A guest's write was acknowledged. */
  acknowledged(guest: Writer, stamp: Stamp, isDurable: boolean): void {
    this.#numbers.set(guest.vm, stamp.vm);
    const namespace = this.#ledger.namespace(guest.vm);
    const records = namespace?.disks.flatMap((object) => this.#ledger.disk(object) ?? []) ?? [];
    const layer = guest.topLayer?.(stamp.disk) ?? this.#overlayWith(namespace, records, stamp);
    const record = records.find(({ name }) => name === (layer ?? `disk${stamp.disk}`)) ?? null;
    // A stalled guest may learn of its write only after a later holder of the lock has merged the layer.
    if (layer !== undefined && record === null && guest.epoch < (namespace?.lock.epoch ?? 0))
      return;
    // After a live restore onto Ceph, the guest writes to the image at the socket that its layer was on.
    const images = rbdDisks((namespace && specOf(namespace).disks) ?? []);
    const isImage = images.some(({ name }) => name === `disk${stamp.disk}`);
    if (layer === undefined && isImage && guest.hadLayers?.(stamp.disk)) return;
    // A disk that has moved to a path.
    const files = pathDisks((namespace && specOf(namespace).disks) ?? []);
    if (record === null && files.some(({ name }) => name === `disk${stamp.disk}`)) return;
    const what = () =>
      `${guest.name} disk${stamp.disk} block ${stamp.block}: write ${stamp.serial} (epoch ${guest.epoch}) was acknowledged`;
    if (record === null) {
      this.#report(
        'in-sync-before-acknowledge',
        `${what()}, but no record of the disk is committed`,
      );
      return;
    }
    this.#lastWrites.set(guest.vm, { disk: record.id, stamp });
    this.#checkPartial(record, stamp, isDurable, what);
    for (const copy of copiesOf(record, stripeOf(record, stamp.block))) {
      if (!record.inSync.includes(copy.id)) continue;
      const given = this.#copies.given(copy.id, stamp.block);
      if (given === null || given.highestSerial < stamp.serial) {
        this.#report(
          'in-sync-before-acknowledge',
          `${what()}, but the in-sync replica on ${copy.host} has not received it`,
        );
      } else if (isDurable && !this.#copies.isDurable(copy, stamp)) {
        this.#report(
          'flushed-is-durable',
          `${what()} as durable, but the in-sync replica on ${copy.host} may lose it`,
        );
      }
    }
  }

  /** The highest overlay that has got this write. If none has, the disk's own object must have it. */
  #overlayWith(
    namespace: NamespaceRecord | null,
    records: readonly DiskRecord[],
    stamp: Stamp,
  ): string | undefined {
    const overlays = objectDisks((namespace && specOf(namespace).disks) ?? [])
      .filter(({ overlay, of }) => overlay === true && of === `disk${stamp.disk}`)
      .sort((a, b) => (a.snapshot ?? 0) - (b.snapshot ?? 0));
    const hasIt = (record: DiskRecord): boolean =>
      copiesOf(record, stripeOf(record, stamp.block)).some(
        ({ id }) => (this.#copies.given(id, stamp.block)?.highestSerial ?? 0) >= stamp.serial,
      );
    return overlays.findLast(({ name }) => records.some((it) => it.name === name && hasIt(it)))
      ?.name;
  }

  /** A partial replica that the record calls complete has each acknowledged write that its base lacks. */
  #checkPartial(record: DiskRecord, stamp: Stamp, isDurable: boolean, what: () => string): void {
    const pair = mergeablePair(record, stripeOf(record, stamp.block));
    if (pair === null) return;
    const where = `the partial replica on ${pair[0].host}`;
    const isGiven = ({ id }: Component): boolean =>
      (this.#copies.given(id, stamp.block)?.highestSerial ?? 0) >= stamp.serial;
    if (!pair.some(isGiven))
      this.#report('in-sync-before-acknowledge', `${what()}, but ${where} has not received it`);
    else if (isDurable && !pair.some((one) => this.#copies.isDurable(one, stamp)))
      this.#report('flushed-is-durable', `${what()} as durable, but ${where} may lose it`);
  }

  /** The source of a migration has yielded the lock of this epoch. The target's guest takes the source's writes for
   * flushed at its next flush, but the target does not know of them. */
  yielded(vm: VmId, epoch: Epoch): void {
    this.#assertSynced(vm, epoch, 'its lock is transferred');
  }

  /** A guest's flush was acknowledged, and this write was its last. */
  flushed(vm: VmId, { serial, epoch }: Stamp): void {
    if (this.#lastWrites.get(vm)?.stamp.serial === serial)
      this.#assertSynced(vm, epoch, 'a flush was acknowledged');
  }

  #assertSynced(vm: VmId, epoch: number, occasion: string): void {
    const last = this.#lastWrites.get(vm);
    const record = last === undefined ? null : this.#ledger.disk(last.disk);
    if (last === undefined || record === null || last.stamp.epoch !== epoch) return;
    const stripe = stripeOf(record, last.stamp.block);
    const [partial] = mergeablePair(record, stripe) ?? [];
    if (partial !== undefined && this.#copies.hasUnsynced(partial, last.stamp))
      this.#report(
        'flushed-is-durable',
        `${record.vm} ${record.name}: ${occasion}, but the partial replica on ${partial.host} may lose write ${last.stamp.serial}`,
      );
    for (const copy of copiesOf(record, stripe)) {
      if (!record.inSync.includes(copy.id) || !this.#copies.hasUnsynced(copy, last.stamp)) continue;
      this.#report(
        'flushed-is-durable',
        `${record.vm} ${record.name}: ${occasion}, but the in-sync replica on ${copy.host} may lose write ${last.stamp.serial}`,
      );
    }
  }

  /** A change of the disk's record was answered to this host. */
  returned(host: HostId, record: DiskRecord): void {
    this.#answered.getOrInsertComputed(record.id, () => new Map()).set(host, record);
  }

  /** A host reports a new in-sync set. It must be the committed one, unless a later opening of the disk has gone on
   * since. */
  inSyncChanged(host: HostId, { object, inSync }: InSyncChanged): void {
    if (this.#ledger.record(object)?.kind === 'tombstone') return; // reported late: the disk has been removed since
    const newest = this.#ledger.disk(object);
    const told = this.#answered.get(object)?.get(host) ?? newest;
    const say = (rest: string) =>
      this.#sayInSync(object, `${host} uses the in-sync set ${inSync.join(', ')}${rest}`);
    if (newest === null || told === null) return say(', but nothing is committed');
    const order = compareFences(told.fence, newest.fence);
    if (!isSame(inSync, told.inSync)) {
      say(`; it wrote ${told.inSync.join(', ')}`);
    } else if (order > 0 || (order === 0 && !isSame(inSync, newest.inSync))) {
      say(`; committed is ${newest.inSync.join(', ')}`);
    }
  }

  opened(object: ObjectId, epoch: Epoch): void {
    this.#openedAt.set(object, epoch);
    this.#firstOpenedAt.getOrInsert(object, epoch);
  }

  /** The record has become the newest of its disk. */
  committed(record: DiskRecord): void {
    const stripes = record.blueprint.mirrors[0]?.stripes.length ?? 0;
    for (const { id } of record.partials ?? [])
      if (record.inSync.includes(id)) this.#sayInSync(record.id, `the partial ${id} is in sync`);
    for (let stripe = 0; stripe < stripes; stripe += 1) {
      if (copiesOf(record, stripe).some((one) => record.inSync.includes(one.id))) continue;
      this.#sayInSync(record.id, `stripe ${stripe} has no in-sync replica left`);
    }
  }

  removed(record: DiskRecord): void {
    this.#copies.forget(record);
    this.#answered.delete(record.id);
    this.#openedAt.delete(record.id);
    this.#firstOpenedAt.delete(record.id);
  }

  #sayInSync(object: ObjectId, text: string): void {
    this.#report('in-sync-before-acknowledge', `object ${object}: ${text}`);
  }
}

/** Where the object has a block of its disk. A simulated qcow2 layer has the layout of an overlay. */
function blockIn(object: string, block: number): number {
  return object.includes('-') ? placeOf(block * blockBytes) / blockBytes : block;
}

/** The stripe that has the block: chunks of a disk go to the stripes in turn. */
function stripeOf({ blueprint, name }: DiskRecord, ofDisk: number): number {
  const block = blockIn(name, ofDisk);
  const stripes = blueprint.mirrors[0]?.stripes.length ?? 1;
  return Math.floor((block * blockBytes) / blueprint.stripeBytes) % stripes;
}

/** Offset of the block in the stripe's components; null: another stripe has the block. */
function offsetIn({ blueprint, name }: DiskRecord, stripe: number, ofDisk: number): number | null {
  const block = blockIn(name, ofDisk);
  const count = blueprint.mirrors[0]?.stripes.length ?? 1;
  const chunk = Math.floor((block * blockBytes) / blueprint.stripeBytes);
  if (chunk % count !== stripe) return null;
  return (
    Math.floor(chunk / count) * blueprint.stripeBytes +
    ((block * blockBytes) % blueprint.stripeBytes)
  );
}

/** How far a block can lie past its usual offset: a grown replica appends new data after its checksum table and log. */
function maxShiftIn({ grown, sizeBytes }: Component): number {
  return grown ? dataFileBytes({ log: logAreaFor(sizeBytes) }, sizeBytes) - sizeBytes : 0;
}

function copiesOf({ blueprint }: DiskRecord, stripe: number): Component[] {
  return blueprint.mirrors.flatMap((mirror) => mirror.stripes[stripe] ?? []);
}

function isSame(a: readonly ComponentId[], b: readonly ComponentId[]): boolean {
  return a.length === b.length && a.every((one) => b.includes(one));
}
