// QEMU's copy-before-write filters and dirty bitmaps, for a capture of a running guest.
//
// QEMU never serves NBD here. Version 7.2 aborts when a client leaves an export whose node is in an I/O thread, and a client
// that stops reading would block each drain. So QEMU pushes: old data to the filter's target, and a bitmap as a backup of a
// null device. Neither connection waits for its server to return.

import { HoldfastError } from '../../model/errors.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { type CopyBeforeWrite, clusterBytes } from '../../ports/capture/copy-before-write.ts';
import { pause } from '../../ports/clock.ts';
import type { ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import type { GuestAccess } from '../guest-access.ts';
import { importDisk } from '../jail/sockets.ts';
import { findJob, stepTimeoutMs } from '../qmp/block-job.ts';
import { ifRefused, type QmpObject, textOf } from '../qmp/qmp.ts';
import { blockNodes, deviceId, insertedDisk } from '../qmp/queries.ts';
import { guestFailed, type LaunchRecord } from '../run-files.ts';

const filterNode = (disk: string): string => `${disk}-cbw`;
const targetNode = (disk: string): string => `${disk}-old`;
export const bitmapOf = (consumer: string | null): string =>
  consumer ? `kept-${consumer}` : 'view';
const [nullNode, changesNode, jobId] = ['view-null', 'view-changes', 'view-changes'];
const pollMs = 10;
/** Each costs a bitmap per disk. */
const maxConsumers = 4;

export class LiveFilters implements CopyBeforeWrite {
  readonly #options: GuestAccess;
  /** A capture that breaks does not wait for its changes, whose nodes would then be added behind the removal. */
  readonly #changes = new Mutex();

  constructor(options: GuestAccess) {
    this.#options = options;
  }

  get isUnsettled(): boolean {
    return this.#options.record()?.viewRoots !== undefined;
  }

  get #roots(): Readonly<Record<string, string>> {
    return this.#options.record()?.viewRoots ?? {};
  }

  get #kept(): NonNullable<LaunchRecord['keptViews']> {
    return this.#options.record()?.keptViews ?? [];
  }

  async prepare(targets: Readonly<Record<string, ServedObject>>): Promise<void> {
    const { vm, record, save, isMigrating } = this.#options;
    if (record() === null) throw guestFailed('its launch record is lost; reboot it first');
    if (isMigrating() || this.isUnsettled) throw new HoldfastError('conflict', `VM ${vm} is busy`);
    const viewRoots: Record<string, string> = {};
    for (const disk of Object.keys(targets)) viewRoots[disk] = (await this.#device(disk)).node;
    await save({ viewRoots });
    for (const [disk, target] of Object.entries(targets)) {
      await this.#connect(targetNode(disk), target);
    }
  }

  async insert(except?: ReadonlyMap<string, readonly number[]>): Promise<void> {
    for (const [disk, root] of Object.entries(this.#roots)) {
      const offsets = except?.get(disk) ?? [];
      const bitmap = offsets.length === 0 ? null : await this.#bitmapWithout(disk, offsets);
      await this.#execute('blockdev-add', {
        driver: 'copy-before-write',
        'node-name': filterNode(disk),
        discard: 'unmap',
        file: root,
        target: targetNode(disk),
        'on-cbw-error': 'break-snapshot',
        ...(bitmap && { bitmap }),
      });
      if (bitmap !== null) await this.#delete(nullNode);
      await this.#execute('block-dirty-bitmap-add', newBitmap(root, bitmapOf(null)));
      await this.#attach(disk, filterNode(disk));
    }
  }

  /** A bitmap of all clusters of the disk but these. QMP cannot set bits, so they are written on a null device. With `-n`
   * such a write may have any length. It fails at once, and still sets its bits. */
  async #bitmapWithout(disk: string, offsets: readonly number[]): Promise<QmpObject> {
    const { sizeBytes: size } = await insertedDisk(this.#options.qmp(), disk);
    await this.#execute('blockdev-add', { driver: 'null-co', size, 'node-name': nullNode });
    await this.#execute('block-dirty-bitmap-add', newBitmap(nullNode, 'copy'));
    let at = 0;
    for (const end of [...offsets.toSorted((a, b) => a - b), size]) {
      if (at < end) {
        const write = `qemu-io ${nullNode} "write -q -z -n ${at} ${end - at}"`;
        await this.#execute('human-monitor-command', { 'command-line': write });
      }
      at = end + clusterBytes;
    }
    return { node: nullNode, name: 'copy' };
  }

  sendChanges(...request: Parameters<CopyBeforeWrite['sendChanges']>): Promise<void> {
    return this.#changes.run(() => this.#sendChanges(...request));
  }

  async #sendChanges(
    disk: string,
    consumer: string | null,
    to: ServedObject & { readonly sizeBytes: number },
  ): Promise<void> {
    const source = { node: this.#roots[disk], name: bitmapOf(consumer) };
    const empty = { driver: 'null-co', size: to.sizeBytes, 'read-zeroes': true };
    const backup = {
      'job-id': jobId,
      device: nullNode,
      target: changesNode,
      'auto-dismiss': false,
      sync: 'bitmap',
      bitmap: 'copy',
      'bitmap-mode': 'never',
    };
    try {
      await this.#execute('blockdev-add', { ...empty, 'node-name': nullNode });
      await this.#connect(changesNode, to);
      // A transaction first waits for the writes in flight, which set their bits only when they complete.
      const actions = [...copyBitmap(source, nullNode, 'copy'), action('blockdev-backup', backup)];
      await this.#execute('transaction', { actions });
      const error = (await this.#concluded())?.['error'];
      if (error !== undefined) throw guestFailed(`QEMU cannot list changes: ${textOf(error, '')}`);
    } finally {
      await this.#endSending();
    }
  }

  keptFor(consumer: string): string | null {
    return this.#kept.find((one) => one.consumer === consumer)?.name ?? null;
  }

  /** The record names a capture only while all its bitmaps are complete. */
  async keep(consumer: string, name: string): Promise<void> {
    const { save } = this.#options;
    const others = this.#kept.filter((one) => one.consumer !== consumer).slice(1 - maxConsumers);
    const dropped = this.#kept.filter((one) => !others.includes(one));
    const nodes = Object.values(this.#roots);
    await save({ keptViews: others });
    for (const one of [...dropped, { consumer, nodes }]) {
      for (const node of one.nodes) await this.#removeBitmap(node, one.consumer);
    }
    const actions = nodes.flatMap((node) =>
      copyBitmap({ node, name: bitmapOf(null) }, node, bitmapOf(consumer)),
    );
    await this.#execute('transaction', { actions });
    await save({ keptViews: [...others, { consumer, name, nodes }] });
  }

  remove(): Promise<void> {
    return this.#changes.run(() => this.#remove());
  }

  async #remove(): Promise<void> {
    await this.#endSending();
    for (const [disk, root] of Object.entries(this.#roots)) {
      const device = await this.#device(disk).catch(ifRefused);
      if (device?.node === filterNode(disk)) await this.#attach(disk, root);
      await this.#delete(filterNode(disk), targetNode(disk));
      await this.#removeBitmap(root, null);
    }
    await this.#options.save({ viewRoots: undefined });
  }

  async #endSending(): Promise<void> {
    if ((await findJob(this.#options.qmp(), jobId, stepTimeoutMs)) !== undefined) {
      await this.#execute('job-cancel', { id: jobId }).catch(ifRefused);
      await this.#concluded();
      await this.#execute('job-dismiss', { id: jobId });
    }
    await this.#delete(changesNode, nullNode);
  }

  /** Waits for as long as the job makes progress. */
  async #concluded(): Promise<QmpObject | undefined> {
    const { clock } = this.#options;
    let last = { progress: undefined as unknown, atMs: clock.now() };
    for (; ; await pause(clock, pollMs)) {
      const job = await findJob(this.#options.qmp(), jobId, stepTimeoutMs);
      if (job === undefined || job['status'] === 'concluded') return job;
      const progress = job['current-progress'];
      if (progress !== last.progress) last = { progress, atMs: clock.now() };
      if (clock.now() - last.atMs > stepTimeoutMs) {
        throw new HoldfastError('timeout', 'QEMU does not list the changes in time');
      }
    }
  }

  async #connect(node: string, served: ServedObject): Promise<void> {
    const { socket } = await importDisk(this.#options.record()?.jail, served);
    await this.#execute('blockdev-add', {
      driver: 'nbd',
      'node-name': node,
      server: { type: 'unix', path: socket },
      cache: { 'no-flush': true },
    });
  }

  async #delete(...nodes: readonly string[]): Promise<void> {
    const present = await blockNodes(this.#options.qmp());
    for (const node of nodes) {
      if (present.has(node)) await this.#execute('blockdev-del', { 'node-name': node });
    }
  }

  async #removeBitmap(node: string, consumer: string | null): Promise<void> {
    const name = bitmapOf(consumer);
    await this.#execute('block-dirty-bitmap-remove', { node, name }).catch(ifRefused);
  }

  async #attach(disk: string, node: string): Promise<void> {
    const { path } = await this.#device(disk);
    await this.#execute('qom-set', { path, property: 'drive', value: node });
  }

  async #device(disk: string): Promise<{ path: string; node: string }> {
    for (const device of (await this.#execute('query-blockstats')) as readonly QmpObject[]) {
      // An id, or for virtio the path of a part of the device.
      const qdev = textOf(device['qdev'], '');
      if (!qdev.split('/').includes(deviceId(disk))) continue;
      const path = qdev.startsWith('/') ? qdev : `/machine/peripheral/${qdev}`;
      return { path, node: textOf(device['node-name'], '') };
    }
    throw guestFailed(`the guest does not have ${disk}`);
  }

  async #execute(command: string, args: QmpObject = {}): Promise<unknown> {
    return this.#options.qmp().execute(command, args, stepTimeoutMs);
  }
}

const action = (type: string, data: QmpObject): QmpObject => ({ type, data });

function newBitmap(node: string, name: string): QmpObject {
  return { node, name, granularity: clusterBytes };
}

function copyBitmap(source: QmpObject, node: string, name: string): QmpObject[] {
  return [
    action('block-dirty-bitmap-add', newBitmap(node, name)),
    action('block-dirty-bitmap-merge', { node, target: name, bitmaps: [source] }),
  ];
}
