// Measures the space of the VMs' RBD images in the background, at a rate that does not grow with their number. For each storage the
// first host that can use it does this.

import type { VmId } from '../../../model/ids.ts';
import { rbdDisks } from '../../../model/vm/vm.ts';
import type { ImageSpace } from '../../../ports/disk-provider.ts';
import type { Job } from '../../../ports/jobs.ts';
import { forEachOf } from '../../../ports/slices.ts';
import type { HostReply } from '../../../schema/cluster/cluster.ts';
import type { HostContext } from '../../context/host.ts';
import { firstHostFor } from './storage-duty.ts';
import { spaceKey } from './totals.ts';

const intervalMs = 10_000;
/** How many images one round measures: those that are new or whose VM was changed, and those that may only have been written. */
const perRound = { changed: 100, written: 10 };
/** How old a reading must be before it is repeated. */
const repeatMs = { running: 60_000, off: 3_600_000 };

interface Target {
  readonly key: string;
  readonly vm: VmId;
  readonly storage: string;
  readonly image: string;
  /** It changes with the VM's definition, and with each start, stop and operation. */
  readonly state: string;
  readonly isRunning: boolean;
}

interface Reading extends Target {
  readonly atMs: number;
  readonly space: ImageSpace | null;
}

export class ImageMeter {
  readonly #context: HostContext;
  readonly #hosts: () => readonly HostReply[];
  #readings = new Map<string, Reading>();

  constructor(context: HostContext, hosts: () => readonly HostReply[]) {
    const { jobs, settings } = context;
    this.#context = context;
    this.#hosts = hosts;
    const job = jobs.start('ceph-space', {
      intervalMs,
      atTick: true,
      isOptional: true,
      isWanted: () => settings.all('storage').size > 0 || this.#readings.size > 0,
      run: (job) => this.#round(job),
    });
    settings.onChange(() => job.wake());
  }

  /** Of one VM, or of all. */
  readings(only?: VmId): [key: string, space: ImageSpace][] {
    return [...this.#readings.values()].flatMap(({ key, vm, space }) =>
      space === null || vm !== (only ?? vm) ? [] : [[key, space]],
    );
  }

  async #round(job: Job): Promise<void> {
    const { clock, runner } = this.#context;
    const before = this.#readings;
    const targets = await this.#targets(job);
    this.#readings = new Map();
    const changed: Target[] = [];
    const written: Reading[] = [];
    for (const target of targets) {
      const last = before.get(target.key);
      if (last?.image === target.image) this.#readings.set(target.key, last);
      if (last?.state !== target.state) changed.push(target);
      else if (clock.now() - last.atMs >= repeatMs[last.isRunning ? 'running' : 'off'])
        written.push(last);
    }
    written.sort((a, b) => a.atMs - b.atMs);
    const due = [...changed.slice(0, perRound.changed), ...written.slice(0, perRound.written)];
    for (const target of due) {
      const { key, vm, storage, image } = target;
      const problem = runner.cephPools.problemOf({ [storage]: [image] })?.problem;
      if (job.isStopped || (problem !== undefined && problem.kind !== 'full')) continue;
      const space = await job.attempt(vm, () => runner.cephPools.provider(storage).space(image));
      // A failure is not repeated at once, so it cannot use up the rounds.
      const state = space === undefined ? { isRunning: true, space: null } : { space };
      this.#readings.set(key, { ...target, atMs: clock.now(), ...state });
    }
  }

  async #targets(job: Job): Promise<Target[]> {
    const { self, settings, storage } = this.#context;
    const isOwn = (name: string): boolean => firstHostFor(name, this.#hosts()) === self;
    const own = [...settings.all('storage').keys()].filter(isOwn);
    const targets: Target[] = [];
    const visit = (vm: VmId): void => {
      const view = storage.vm(vm);
      if (view?.lifecycle !== 'ready') return;
      const { spec, lock } = view;
      const isRunning = lock.holder !== null;
      for (const { name, storage: on, image } of rbdDisks(spec.disks)) {
        if (!own.includes(on)) continue;
        const state = `${spec.version} ${lock.epoch} ${isRunning}`;
        targets.push({ key: spaceKey(vm, name), vm, storage: on, image, state, isRunning });
      }
    };
    if (own.length > 0) await job.inSlices(forEachOf(storage.vmIds(), visit));
    return targets;
  }
}
