// Answers for each VM whether it would survive the failure of any one host now. Its protection and its redundancy decide
// most cases; what-if says whether another host could take it.

import { FailureModel } from '../../../ha/capacity/failure-model.ts';
import { type SnapshotVm, takeSnapshot } from '../../../ha/capacity/snapshot.ts';
import { fits } from '../../../ha/placement/placement.ts';
import type { LossCause } from '../../../model/ha/capacity.ts';
import type { HostId } from '../../../model/ids.ts';
import { requiredDevices, sharePool } from '../../../model/passthrough/counts.ts';
import { isDisarmed } from '../../../model/settings/settings.ts';
import { counted } from '../../../model/text/counted.ts';
import type { Survival } from '../../../model/vm/survival.ts';
import { rbdDisks, restartPriorities } from '../../../model/vm/vm.ts';
import { isDown } from '../../../model/vm/vm-words.ts';
import { forEachOf, inSlices, type Work } from '../../../ports/slices.ts';
import type { VmContext } from '../../services/vm/context.ts';
import type { VmInfo } from '../../services/vm/info.ts';
import { snapshotSource } from './snapshot-source.ts';

/** `crowded`: it would fit alone, but the plan gives the room to others. `contested`: the plan has room for it, but a
 * crowded VM may come first. */
type Loss = LossCause | 'crowded' | 'contested';

/** By the id of each VM that HA could not, or might not, restart if its host failed. */
type Losses = ReadonlyMap<string, Loss>;

interface Prediction {
  readonly expiresAt: number;
  readonly model: Promise<FailureModel>;
  readonly byHost: Map<HostId, Promise<Losses>>;
}

/** A prediction costs time in proportion to the VMs, so a large cluster reuses it: for 10 s with 10,000 VMs. */
const reuseMsPerHundredVms = 100;

export class Survivals {
  readonly #context: VmContext;
  #last: Prediction | null = null;

  constructor(context: VmContext) {
    this.#context = context;
  }

  async addTo<Vm extends VmInfo>(vm: Vm): Promise<Vm> {
    const [judged] = await this.addToAll([vm]);
    return { ...vm, ...judged };
  }

  /** A VM whose survival cannot be judged has none. */
  async addToAll(vms: readonly VmInfo[]): Promise<VmInfo[]> {
    const { containment, clock } = this.#context;
    const part = 'the outcome of a host failure';
    const losses = await containment.awaited(part, () => this.#lossesOn(vms));
    if (losses === undefined) return [...vms];
    const ha = this.#haState();
    const all: VmInfo[] = [];
    const add = (vm: VmInfo) => {
      const survival = containment.attempt(part, () => survivalOf(vm, ha, losses.get(vm.id)), vm);
      all.push(survival ? { ...vm, survival } : vm);
    };
    await inSlices(clock, forEachOf(vms, add));
    return all;
  }

  #haState(): HaState {
    const { ha, settings, clock } = this.#context;
    return { isDisarmed: isDisarmed(settings, clock.wallTime()), hasMaster: ha.master() !== null };
  }

  async #lossesOn(vms: readonly VmInfo[]): Promise<Losses> {
    const hosts = new Set(vms.flatMap(({ host, power }) => (power === 'off' ? [] : (host ?? []))));
    const all = new Map<string, Loss>();
    if (hosts.size === 0) return all;
    const { clock } = this.#context;
    const { model, byHost } = this.#prediction();
    for (const host of hosts) {
      const losses = byHost.get(host) ?? model.then((it) => inSlices(clock, lossesOf(it, host)));
      byHost.set(host, losses);
      for (const [vm, cause] of await losses) all.set(vm, cause);
    }
    return all;
  }

  #prediction(): Prediction {
    const { clock, storage } = this.#context;
    if (this.#last !== null && clock.now() < this.#last.expiresAt) return this.#last;
    const hundreds = Math.floor([...storage.vmIds()].length / 100);
    const made: Prediction = {
      expiresAt: clock.now() + hundreds * reuseMsPerHundredVms,
      model: inSlices(clock, modelOf(this.#context)),
      byHost: new Map(),
    };
    this.#last = hundreds === 0 ? null : made;
    return made;
  }
}

function* modelOf(context: VmContext): Work<FailureModel> {
  return yield* FailureModel.of(yield* takeSnapshot(snapshotSource(context)));
}

function* lossesOf(model: FailureModel, host: HostId): Work<Losses> {
  const { lost } = yield* model.outcome([host]);
  // The loss of its storage must not hide that a VM could run nowhere else anyway.
  const hides = lost.some((it) => it.host === host && it.cause === 'storage');
  const hidden = hides ? (yield* model.outcome([host], true)).lost : [];
  const all = [
    ...lost,
    ...hidden.filter(({ cause }) => cause === 'rules' || cause === 'cpus' || cause === 'devices'),
  ];
  const own = all.filter((it) => it.host === host);
  return withContest(model, host, new Map(own.map(({ vm, cause }) => [vm, cause])));
}

/** Within a priority, the last room goes to the VM whose lock is free first. */
function withContest(model: FailureModel, host: HostId, losses: Map<string, Loss>): Losses {
  const others = model.snapshot.targets.filter((it) => it.host !== host && it.isDraining !== true);
  const vms = model.runningOn(host);
  const crowded = vms.filter(
    (one) =>
      ['memory', 'devices'].includes(losses.get(one.vm) ?? '') &&
      others.some((target) => fits(one, target)),
  );
  const rankOf = ({ priority }: SnapshotVm): number => restartPriorities.indexOf(priority);
  const first = Math.min(...crowded.filter(({ vm }) => losses.get(vm) === 'memory').map(rankOf));
  const forDevices = crowded.filter(({ vm }) => losses.get(vm) === 'devices');
  const mayLoseDevice = (one: SnapshotVm): boolean =>
    forDevices.some(
      (rival) =>
        rankOf(one) >= rankOf(rival) && sharePool(requiredDevices([one]), requiredDevices([rival])),
    );
  for (const { vm } of crowded) losses.set(vm, 'crowded');
  for (const one of vms) {
    if (!losses.has(one.vm) && (rankOf(one) >= first || mayLoseDevice(one)))
      losses.set(one.vm, 'contested');
  }
  return losses;
}

interface HaState {
  readonly isDisarmed: boolean;
  readonly hasMaster: boolean;
}

const lacks: Readonly<Record<Exclude<Loss, 'unprotected'>, string>> = {
  crowded: 'not all of its VMs fit on the other hosts, and this one is likely to stay down',
  contested: 'not all of its VMs fit on the other hosts, and this one may stay down',
  memory: 'no other host in service has enough free memory for it',
  devices: 'no other host in service has the PCI or USB devices free that it requires',
  cpus: 'no other host has enough CPUs for it',
  rules: 'its rules or its hardware allow no other host',
  storage: 'no other host can use its Ceph storage',
  fence:
    'it waits until an admin states that the host is off, because the host has no fence agent that works',
};

function lackOf({ host, liveRestore }: VmInfo, loss: keyof typeof lacks): string {
  return loss === 'rules' && liveRestore?.cutOffHosts.some((other) => other !== host)
    ? `no other host that could run it can read the backup repository ${liveRestore.repository}`
    : lacks[loss];
}

const no = (cause: Survival['cause'], text: string): Survival => ({ survives: false, cause, text });
const yes = (text: string): Survival => ({ survives: true, cause: null, text });

function survivalOf(vm: VmInfo, ha: HaState, loss: Loss | undefined): Survival {
  const { power, host, protection, redundancy } = vm;
  if (isDown(vm)) return no('down', 'it is down already');
  if (vm.outOfSight)
    return {
      survives: null,
      cause: null,
      text: host === null ? `${vm.note}` : `its disks cannot be reached from here; ask on ${host}`,
    };
  if (redundancy.state === 'inaccessible') return no('storage', `${redundancy.text}`);
  if (power === 'unknown') {
    const text = `${host ?? 'its host'} does not answer on the HA network`;
    return { survives: null, cause: null, text };
  }
  if (power === 'paused') return no('down', `it is paused on ${host} already`);
  const fragile = redundancy.tolerates > 0 ? null : no('storage', `${redundancy.text}`);
  if (power === 'off') return fragile ?? yes(`${idleText(vm)}, and ${storageText(vm)}`);
  const lost = vm.faults?.find(({ kind }) => kind === 'path-lost' || kind === 'image-missing');
  if (lost !== undefined) return no('storage', lost.text);
  if (!vm.spec.protected)
    return no('unprotected', `HA is disabled for it, so it stays off if ${host} fails`);
  const unshared = vm.faults?.find(({ kind }) => kind === 'path-unshared');
  if (unshared !== undefined) return no('storage', unshared.text);
  if (ha.isDisarmed) return no('disarmed', `HA is disarmed, so it stays down if ${host} fails`);
  // A restart that lacks a host outlasts the repair of a copy, so it is named first.
  const isByHost = fragile === null || (loss !== 'storage' && redundancy.state === 'degraded');
  if (loss !== undefined && loss !== 'unprotected' && loss !== 'contested' && isByHost)
    return no(loss === 'fence' ? loss : 'no-host', `if ${host} fails, ${lackOf(vm, loss)}`);
  if (fragile !== null) return fragile;
  if (protection.status !== 'protected') return no('pending', 'HA has not recorded its start yet');
  if (!ha.hasMaster) return no('pending', 'HA is electing a master, and restarts no VM until then');
  if (loss === 'contested')
    return { survives: null, cause: loss, text: `if ${host} fails, ${lacks[loss]}` };
  return yes(`if ${host} fails, HA restarts it on another host, and ${storageText(vm)}`);
}

function idleText({ spec }: VmInfo): string {
  if (spec.standby !== undefined) return 'a standby VM runs only after a promotion';
  return spec.template === true ? 'a template does not run' : 'it is not running';
}

/** Holdfast does not know how redundant Ceph or a shared file system is. */
function storageText({ spec, redundancy }: VmInfo): string {
  const foreign = [
    ...new Set(rbdDisks(spec.disks).map(({ storage }) => `Ceph storage ${storage}`)),
    ...(spec.disks.some((disk) => 'path' in disk) ? ['its shared storage'] : []),
  ];
  return foreign.length === 0
    ? `its disks survive ${counted(redundancy.tolerates, 'host failure')}`
    : `its disks survive if ${foreign.join(' and ')} ${foreign.length === 1 ? 'does' : 'do'}`;
}
