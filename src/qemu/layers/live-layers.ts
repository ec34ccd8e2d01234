// The layers of a running guest: putting new ones on its disks, and merging them down. The launch record names the work
// before QEMU is told, for a later daemon. Which layers the guest has is always asked of QEMU.

import { mapValues } from 'es-toolkit/object';
import { HoldfastError } from '../../model/errors.ts';
import type {
  GuestLayers,
  LayerWork,
  MergeProgress,
  ServedObject,
} from '../../ports/hypervisor/disk-layers.ts';
import { MirrorScan } from '../block-copy/mirror-scan.ts';
import type { LiveBitmaps } from '../capture/live-bitmaps.ts';
import { nbdNode } from '../devices/disks.ts';
import {
  flushLayer,
  type GuestChain,
  guestChains,
  layerNames,
  layerNode,
} from '../devices/layer-nodes.ts';
import type { GuestAccess } from '../guest-access.ts';
import { importDisk } from '../jail/sockets.ts';
import { closeNode, continueGuest, holdForJob, stepTimeoutMs } from '../qmp/block-job.ts';
import { type QmpObject } from '../qmp/qmp.ts';
import { guestFailed, type LaunchRecord } from '../run-files.ts';
import { CommitJob, mergeJob } from './commit-job.ts';

type Work = NonNullable<LaunchRecord['layerWork']>;

export class LiveLayers implements GuestLayers {
  readonly #options: GuestAccess;
  readonly #job: CommitJob;
  readonly #scan: MirrorScan;
  readonly #bitmaps: LiveBitmaps;

  constructor(options: GuestAccess, bitmaps: LiveBitmaps) {
    this.#bitmaps = bitmaps;
    this.#options = options;
    this.#job = new CommitJob(options.qmp, options.clock);
    this.#scan = new MirrorScan(options);
  }

  get unsettled(): LayerWork | null {
    const work = this.#work;
    if (work === undefined) return null;
    return work.kind === 'hold'
      ? { kind: 'hold' }
      : { kind: 'merge', disk: work.disk, layer: work.layer };
  }

  get atLaunch(): readonly string[] {
    return this.#options.record()?.layeredDisks ?? [];
  }

  get #work(): Work | undefined {
    return this.#options.record()?.layerWork;
  }

  async chains(): Promise<Readonly<Record<string, readonly string[]>>> {
    return layerNames(this.#options.qmp());
  }

  async reconnect(layers: readonly ServedObject[]): Promise<void> {
    for (const layer of layers) await importDisk(this.#options.record()?.jail, layer);
  }

  async prepare(layers: Readonly<Record<string, ServedObject>>): Promise<void> {
    const { qmp, record } = this.#options;
    await this.#begin({ kind: 'hold', prepared: mapValues(layers, ({ name }) => name) });
    for (const [disk, layer] of Object.entries(layers)) {
      await this.#idleChain(disk);
      const node = layerNode(layer.name, nbdNode(await importDisk(record()?.jail, layer)), null);
      await qmp().execute('blockdev-add', node, stepTimeoutMs);
    }
  }

  async hold(): Promise<void> {
    if (this.#work?.kind !== 'hold') await this.#begin({ kind: 'hold', prepared: {} });
    await this.#options.qmp().execute('stop', {}, stepTimeoutMs);
  }

  async switchOver(): Promise<void> {
    const work = this.#work;
    if (work?.kind !== 'hold') throw guestFailed('no layers are prepared');
    const actions: QmpObject[] = [];
    const covered: string[] = [];
    for (const [disk, overlay] of Object.entries(work.prepared)) {
      const { root: node } = await this.#idleChain(disk);
      if (node === overlay) continue;
      await this.#bitmaps.copyTracks(node, overlay);
      actions.push({ type: 'blockdev-snapshot', data: { node, overlay } });
      covered.push(node);
    }
    await this.#options.qmp().execute('transaction', { actions }, stepTimeoutMs);
    for (const node of covered) await this.#bitmaps.removeTracks(node);
  }

  async release(): Promise<void> {
    const work = this.#work;
    if (work?.kind !== 'hold') return;
    await continueGuest(this.#options.qmp(), stepTimeoutMs);
    const chains = await this.chains();
    for (const [disk, layer] of Object.entries(work.prepared)) {
      if (chains[disk]?.includes(layer) !== true) await closeNode(this.#options.qmp(), layer);
    }
    await this.#options.save({ layerWork: undefined });
  }

  async startMerge(disk: string, layer: string, hasGrown = false): Promise<void> {
    const { root, base, layers } = await this.#idleChain(disk);
    const index = layers.indexOf(layer);
    if (index < 0) throw guestFailed(`${disk} has no layer ${layer}`);
    if (hasGrown && index === 0) {
      // QEMU learns the size of an NBD export when it reconnects, and it reconnects only for a request.
      const read = { 'command-line': `qemu-io ${base} "read -q 0 4096"` };
      await this.#options.qmp().execute('human-monitor-command', read, stepTimeoutMs);
    }
    await this.#begin({ kind: 'merge', disk, layer, isTop: layer === root });
    const start = () => this.#job.start({ root, layer, below: layers[index - 1] ?? base });
    if (layer !== root) return start();
    await this.#scan.start({ ...mergeJob, source: { node: layer, driver: 'qcow2' }, start });
  }

  async mergeProgress(): Promise<MergeProgress> {
    const { isTop } = this.#merge();
    if (isTop && !(await this.#scan.poll()))
      return { copiedBytes: 0, totalBytes: 0, isReady: false };
    return this.#job.progress(isTop);
  }

  async holdMerge(): Promise<void> {
    const { qmp, clock } = this.#options;
    const { disk, layer, isTop } = this.#merge();
    if (isTop) {
      this.#scan.assertSound();
      await holdForJob(qmp, clock, mergeJob);
    }
    await this.#job.complete();
    if (isTop) return;
    const { base, layers } = await this.#chain(disk);
    const [below = base, backing] = [base, ...layers.slice(0, layers.indexOf(layer))].reverse();
    if (backing !== undefined) return flushLayer(qmp(), below, backing, stepTimeoutMs);
    // The store answers a flush only when it has succeeded.
    const flush = { 'command-line': `qemu-io ${below} flush` };
    const said = await qmp().execute('human-monitor-command', flush, stepTimeoutMs);
    if (said !== '') throw guestFailed(`QEMU cannot flush ${disk}: ${String(said).trim()}`);
  }

  async settleMerge(outcome: 'merged' | 'kept'): Promise<void> {
    const work = this.#work;
    if (work?.kind !== 'merge') return;
    const { disk, layer, isTop } = work;
    if (isTop && outcome === 'merged') {
      // Once the layer is out of the chain, the guest may have run, and the layer's bitmaps are stale.
      const { base, layers } = await this.#chain(disk);
      if (layers.at(-1) === layer) await this.#bitmaps.copyTracks(layer, layers.at(-2) ?? base);
    }
    await this.#job.end(outcome);
    if ((await this.#chain(disk)).layers.includes(layer) !== (outcome === 'kept')) {
      const what = outcome === 'kept' ? 'has dropped' : 'still uses';
      throw new HoldfastError('conflict', `QEMU ${what} the layer ${layer}`);
    }
    if (isTop) await continueGuest(this.#options.qmp(), stepTimeoutMs);
    if (outcome === 'merged') await closeNode(this.#options.qmp(), layer);
    await this.#options.save({ layerWork: undefined });
  }

  async #begin(layerWork: Work): Promise<void> {
    const { vm, record, save, isMigrating } = this.#options;
    if (record() === null) throw guestFailed('its launch record is lost; reboot it first');
    if (isMigrating()) throw new HoldfastError('conflict', `VM ${vm} is being migrated`);
    if (this.#work !== undefined) {
      throw new HoldfastError('conflict', `The snapshots of VM ${vm} are being changed`);
    }
    await save({ layerWork, hasChangedLayers: true });
  }

  #merge(): Extract<Work, { kind: 'merge' }> {
    const work = this.#work;
    if (work?.kind !== 'merge') throw guestFailed('no layer is being merged');
    return work;
  }

  async #chain(disk: string): Promise<GuestChain> {
    const chain = (await guestChains(this.#options.qmp())).get(disk);
    if (chain === undefined) throw guestFailed(`the guest does not have ${disk}`);
    return chain;
  }

  /** A filter on top of the chain, such as that of a backup, would end up between two layers. */
  async #idleChain(disk: string): Promise<GuestChain> {
    const chain = await this.#chain(disk);
    if (chain.root === (chain.layers.at(-1) ?? chain.base)) return chain;
    throw new HoldfastError('conflict', `${this.#options.vm}/${disk} is being copied`);
  }
}
