// Answers what users ask of the cluster, on one host. A request is checked here, and then carried out here or on the
// host that it concerns. Any host can be asked; each answers for what it can reach.

import type { Ha, HaHostView } from '../ha/api.ts';
import { placeable } from '../ha/placement/placement.ts';
import { asHoldfastError, HoldfastError, isError } from '../model/errors.ts';
import { type Epoch, type HostId, objectId, type VmId } from '../model/ids.ts';
import type { JsonValue } from '../model/json.ts';
import type { Timings } from '../model/limits.ts';
import { policyText, type StoragePolicy } from '../model/policy.ts';
import { shallRun } from '../model/protection.ts';
import { formatSize } from '../model/quantities.ts';
import { readProofOfDeath, restartKey } from '../model/restart.ts';
import { unmetRequirement, unmetText } from '../model/vm/capabilities.ts';
import { type PowerState, requirementsOf, runnerService } from '../model/vm/vm.ts';
import type { Peer } from '../peer/peer.ts';
import { failing } from '../peer/replies.ts';
import { type Clock, pause } from '../ports/clock.ts';
import type { GuestConsoles } from '../ports/consoles.ts';
import type { Runner } from '../runner/api.ts';
import type { ObjectView, Storage, StorageHostView, VmView } from '../storage/api/storage.ts';
import type { Emit, EventLog } from '../telemetry/event-log.ts';
import type {
  ClusterStatus,
  HostInfo,
  Manager,
  ObjectInfo,
  Policies,
  VmDetail,
  VmInfo,
} from './api.ts';
import { createConsoles } from './console/consoles.ts';
import type { DiskService, DiskServiceRequest, DiskServices } from './disk/export.ts';
import { createHostRemoval } from './host/removal.ts';
import type { Upgrade } from './settings/upgrade.ts';
import { createVmChanges } from './vm/change.ts';
import { createVmControl } from './vm/control.ts';
import { createVmCreation } from './vm/create.ts';
import { createVmImports } from './vm/import.ts';
import { createVmMetadata } from './vm/metadata.ts';
import { assertObjectDisk } from './vm/spec.ts';
import { createVmViews, isHeard, isOnHaNetwork, type Place } from './vm/views.ts';

const startTimeoutMs = 60_000;

export function createManager(options: {
  readonly cluster: string;
  readonly accelerator: () => string;
  readonly storage: Storage;
  readonly ha: Ha;
  readonly runner: Runner;
  readonly events: EventLog;
  readonly removeHost: (host: HostId) => Promise<void>;
  /** Whether no host could ever join again without this one. */
  readonly isLastIssuer: (host: HostId) => boolean;
  readonly policies: Policies;
  readonly diskServices: DiskServices;
  /** This host's peer on the HA network. */
  readonly peer: Peer;
  readonly upgrade: Upgrade;
  readonly guestConsoles: GuestConsoles | null;
  readonly clock: Clock;
  readonly timings: Timings;
  /** Since when this host listens to the others. */
  readonly upSinceMs: () => number;
}): Manager & { stop(): Promise<void> } {
  const { storage, ha, runner, events, peer, diskServices, clock, timings } = options;
  const self = peer.self;
  const views = createVmViews(options);
  const { find, running, info, again, infos, powerWhenNotRunning, servedBy } = views;
  const consoles = createConsoles({ ...options, views });
  const emit: Emit = (type, text, vm) => events.emit(type, text, vm);
  const create = createVmCreation({ ...options, emit });
  const changes = createVmChanges({ ...options, emit });
  const control = createVmControl({ ...options, views });
  const imports = createVmImports({ ...options, self });

  peer.on('manager.start', (from, body, _payload, reply) => {
    const { vm, knowledge } = body as { vm: VmId; knowledge: JsonValue };
    if (ha.stoodStillSince(clock.now())) {
      reply.fail(new HoldfastError('unreachable', `${self} stood still just now; ask again`));
      return;
    }
    storage.learn(knowledge);
    const isHere = (one: HaHostView) => one.host === from && isOnHaNetwork(one, timings);
    const isWanted = () => from === self || (reply.isAwaited() && ha.hosts().some(isHere));
    runner.start(vm, { byHa: false, isWanted }).then((epoch) => reply.ok(epoch), failing(reply));
  });
  peer.on('manager.stop', (_from, body, _payload, reply) => {
    const { vm, force } = body as { vm: VmId; force: boolean };
    const power = (): PowerState => (runner.isHere(vm) ? 'stopping' : 'off');
    runner.stopVm(vm, { force }).then(() => reply.ok(power()), failing(reply));
  });
  peer.on('manager.keepOff', (_from, body, _payload, reply) => {
    const { vm, epoch } = body as { vm: VmId; epoch: Epoch };
    runner.keepOff(vm, epoch).then(() => reply.ok(null), failing(reply));
  });
  runner.onUnrecorded(async (vm, epoch) => {
    for (const { host } of ha.hosts().filter((one) => one.host !== self && isHeard(one))) {
      try {
        await peer.ask(host, 'manager.keepOff', { vm, epoch }, timings.changeTimeoutMs);
        return true;
      } catch (error) {
        if (isError(error, 'not-running')) return true; // it is not protected any more
      }
    }
    return false;
  });

  /** Throws if this host has stood still since. Its user may have gone on with another host meanwhile. */
  function assertAwakeSince(atMs: number): void {
    if (!ha.stoodStillSince(atMs)) return;
    throw new HoldfastError('unreachable', `${self} stood still for a while; ask again`);
  }

  function hostInfo(known: HaHostView, store: StorageHostView | undefined): HostInfo {
    const storageState =
      store?.store === 'failed'
        ? 'failed'
        : store?.reachable === true
          ? 'reachable'
          : 'unreachable';
    const hasLeft = known.host === self && runner.hasLeft;
    return {
      name: known.host,
      version: options.upgrade.versionOf(known.host),
      state: known.state,
      storage: storageState,
      problem: hasLeft ? 'it was removed from the cluster' : (store?.problem ?? null),
      site: store?.site ?? null,
      capabilities: known.offer ?? null,
      vms: known.running.length,
      cpus: known.cpus,
      memoryBytes: known.memoryBytes,
      diskTotalBytes: store?.totalBytes ?? 0,
      diskFreeBytes: store?.freeBytes ?? 0,
      diskFill: store?.fill ?? 'ok',
      devices: store?.devices ?? [],
    };
  }

  function hosts(): HostInfo[] {
    const stores = new Map(storage.hosts().map((store) => [store.host, store]));
    return ha
      .hosts()
      .map((known) => hostInfo(known, stores.get(known.host)))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  function status(): ClusterStatus {
    const vms = infos();
    return {
      cluster: options.cluster,
      answeredBy: self,
      master: ha.master(),
      accelerator: options.accelerator(),
      hosts: hosts(),
      vms: {
        total: vms.length,
        running: vms.filter((vm) => vm.power === 'running').length,
        protected: vms.filter((vm) => vm.protection.status === 'protected').length,
      },
      waiting: ha.waiting(),
    };
  }

  async function startVm(nameOrId: string, { on }: { readonly on?: HostId }): Promise<VmInfo> {
    const view = find(nameOrId);
    const at = running(view);
    if (at !== null && !(await isOver(view, at))) {
      throw new HoldfastError(
        'already-running',
        `VM ${view.name} is ${at.guest.state} on ${at.host}`,
      );
    }
    await assertNotServed(view);
    if (!view.accessible.accessible) {
      throw new HoldfastError('inaccessible', `VM ${view.name}: ${view.accessible.text}`);
    }
    if (on !== undefined && !ha.hosts().some((host) => host.host === on)) {
      throw new HoldfastError('bad-request', `on: there is no host ${on}`);
    }
    const target = on ?? ha.place(view.vm);
    if (target === null) throw new HoldfastError('no-capacity', noPlaceText(view));
    const order = { vm: view.vm, knowledge: storage.knowledge(view.vm) };
    await peer.ask(target, 'manager.start', order, startTimeoutMs).catch((error: unknown) => {
      const { code, message } = asHoldfastError(error);
      if (message.includes(target)) throw error;
      // The message may say "here", or name files that each host has, so the host is added.
      throw new HoldfastError(code, `${target}: ${message}`, { cause: error });
    });
    return again(view.vm);
  }

  /** Whether the VM was switched off on a host that can not record that, and whose lease has ended. */
  async function isOver({ vm, accessible }: VmView, { guest }: Place): Promise<boolean> {
    if (guest.state !== 'stopping' || !accessible.accessible) return false;
    return (await storage.lockStatus(vm)).remainingMs === 0;
  }

  function noPlaceText({ name, spec, needs }: VmView): string {
    const online = ha.hosts().filter((host) => isHeard(host) && host.memoryBytes > 0);
    const requires = requirementsOf(spec, needs);
    const unmet = unmetText(requires, online);
    if (unmet !== null && online.every(({ offer }) => unmetRequirement(requires, offer) !== null)) {
      return `VM ${name}: ${unmet}`;
    }
    const but = unmet === null ? '' : `${unmet}, and otherwise `;
    const known = new Set<string>(ha.hosts().map(({ host }) => host));
    const { affinity } = placeable(spec, (host) => known.has(host));
    const cpus = spec.cpus > 1 ? `${spec.cpus} processors, and ` : '';
    const free = `that reaches all its objects has ${cpus}${formatSize(spec.memoryBytes)} of memory free`;
    if (affinity?.required !== true) return `VM ${name}: ${but}no host ${free}`;
    const only = `its affinity lets it run only on ${affinity.hosts.join(', ')}`;
    return `VM ${name}: ${but}${only}, and none of these ${free}; to start it elsewhere all the same, name the host`;
  }

  async function assertNotServed(view: VmView): Promise<void> {
    const served = servedBy(view);
    if (served === null) return;
    // A host that can not reach the VM's voters can not give the lock back either, but its lease ends.
    const { accessible } = view.accessible;
    if (accessible && (await storage.lockStatus(view.vm)).remainingMs === 0) return;
    throw new HoldfastError('lock-held', `VM ${view.name}: ${served}; end that command first`);
  }

  async function serveDisk(nameOrId: string, request: DiskServiceRequest): Promise<DiskService> {
    await storage.caughtUp(); // a host that has just been started may not know that the VM was switched on
    const view = find(nameOrId);
    assertObjectDisk(view, request.disk);
    const at = running(view);
    if (at !== null && !(await isOver(view, at))) {
      throw new HoldfastError(
        'already-running',
        `VM ${view.name} is ${at.guest.state} on ${at.host}; a disk is served only while its VM is off`,
      );
    }
    await assertNotServed(view);
    assertNotWanted(view);
    if (!view.accessible.accessible) {
      throw new HoldfastError('inaccessible', `VM ${view.name}: ${view.accessible.text}`);
    }
    return diskServices.serve(view, request);
  }

  /** Throws if the VM is protected and is to run: it may be off only because its host has just failed. */
  function assertNotWanted({ vm, name }: VmView): void {
    if (ha.protectionStatus(vm).status !== 'protected') return;
    throw shallRun(name);
  }

  async function stopVm(nameOrId: string, wanted: { readonly force: boolean }): Promise<VmInfo> {
    const { vm } = find(nameOrId);
    let latestMs = Number.POSITIVE_INFINITY; // counts from the first failure: a guest may take long before that
    let isCaughtUp = false;
    let isDoubtful = false; // a host was told to stop the VM, and its answer does not settle it
    const askedAtMs = clock.now();
    for (;;) {
      assertAwakeSince(askedAtMs); // the VM may have been stopped and started again since
      const view = find(vm);
      const at = running(view);
      // HA may be trying to start the VM. Any host can record that it is to stay off.
      const isWanted = ha.protectionStatus(vm).status === 'protected';
      const host = at?.host ?? (runner.isHere(vm) || isWanted ? self : null);
      if (host === null && !isCaughtUp) {
        // This host may have been started, or cut off, until just now, and not know that the VM was switched on.
        await storage.caughtUp();
        isCaughtUp = true;
        continue;
      }
      const isOff = view.accessible.accessible && powerWhenNotRunning(view) === 'off';
      if (host === null && isDoubtful && isOff) return info(view);
      if (host === null) throw notRunning(view);
      try {
        const timeoutMs = startTimeoutMs + timings.powerOffGraceMs;
        const told = await peer.ask(host, 'manager.stop', { vm, force: wanted.force }, timeoutMs);
        // The host that stopped the VM knows its state; the next report of that host may not have come yet.
        const power = told === 'stopping' && (await isRecorded(vm, host)) ? 'off' : told;
        if (!isStartedBeyond(vm, host)) return { ...again(vm), power: power as PowerState };
        isDoubtful = true;
      } catch (error) {
        if (isDoubtful && isError(error, 'not-running')) return info(view);
        // A host that failed is soon known to have failed, and then its lock is free. A lock that is held for longer
        // belongs to a host that lives.
        if (!isError(error, at === null ? 'lock-held' : 'unreachable')) throw error;
        latestMs = Math.min(latestMs, clock.now() + 2 * timings.leaseDurationMs);
        if (clock.now() > latestMs) throw at === null ? heldUnheard(view) : error;
        isDoubtful ||= at !== null;
      }
      await pause(clock, timings.heartbeatIntervalMs);
    }
  }

  /** Whether HA was starting the VM elsewhere when its host ended it. Then it must be ended there, too. */
  function isStartedBeyond(vm: VmId, at: HostId): boolean {
    const view = storage.vm(vm);
    const { holder = null, use } = view?.lock ?? {};
    if (holder !== null && holder !== at && use !== 'repair') return true;
    const place = view === null ? null : running(view);
    return place !== null && place.host !== at && place.guest.state !== 'stopping';
  }

  /** Returns whether the power-off of a VM is recorded that its host has ended but can not record. Another host does it
   * once the lease of that host is over, because that host may be switched off next. */
  async function isRecorded(vm: VmId, at: HostId): Promise<boolean> {
    const askedAtMs = clock.now();
    const latestMs = askedAtMs + 2 * timings.leaseDurationMs;
    let isHeld = true;
    while (isHeld && !isStartedBeyond(vm, at) && clock.now() <= latestMs) {
      isHeld = false;
      for (const { host } of ha.hosts().filter((one) => one.host !== at && isHeard(one))) {
        assertAwakeSince(askedAtMs);
        try {
          await peer.ask(host, 'manager.stop', { vm, force: true }, startTimeoutMs);
          return true;
        } catch (error) {
          if (isError(error, 'not-running')) return true; // somebody has recorded it, or it is not protected
          isHeld ||= isError(error, 'lock-held');
        }
      }
      await pause(clock, timings.heartbeatIntervalMs);
    }
    return false;
  }

  function heldUnheard({ name, lock }: VmView): HoldfastError {
    const text = `VM ${name} is held by ${lock.holder}, which is not heard here: ask a host that hears it`;
    return new HoldfastError('unreachable', text);
  }

  function notRunning(view: VmView): HoldfastError {
    const { holder } = view.lock;
    if (view.spec.protected && !view.accessible.accessible) {
      const text = `VM ${view.name} can not be switched off for good now, and HA may start it again`;
      return new HoldfastError('inaccessible', `${text}: ${view.accessible.text}`);
    }
    if (powerWhenNotRunning(view) === 'off') {
      return new HoldfastError('not-running', `VM ${view.name} does not run`);
    }
    const text =
      holder === null ? 'may run elsewhere' : `was last run by ${holder}, which is not heard`;
    return new HoldfastError('unreachable', `VM ${view.name} ${text}`);
  }

  function objectInfo(view: ObjectView, vmName: string): ObjectInfo {
    return { ...view, vmName, label: view.kind === 'namespace' ? 'namespace' : view.name };
  }

  function objectsOf(vm: VmId, name: string): ObjectInfo[] {
    return storage.objects(vm).map((view) => objectInfo(view, name));
  }

  function objects(which: { readonly vm?: string; readonly problems?: boolean }): ObjectInfo[] {
    const views = which.vm === undefined ? storage.vms() : [find(which.vm)];
    return views
      .sort((a, b) => (a.name < b.name ? -1 : 1))
      .flatMap((view) => objectsOf(view.vm, view.name))
      .filter((object) => which.problems !== true || object.problems.length > 0);
  }

  function object(name: string): ObjectInfo {
    const slash = name.indexOf('/');
    if (slash < 0) {
      const view = storage.object(objectId(name));
      if (view !== null) return objectInfo(view, storage.vm(view.vm)?.name ?? view.vm);
      throw new HoldfastError('unknown-object', `There is no object ${name} known on ${self}`);
    }
    const vm = find(name.slice(0, slash));
    const all = objectsOf(vm.vm, vm.name);
    const label = name.slice(slash + 1);
    const found = all.find((one) => one.label === label);
    if (found !== undefined) return found;
    throw new HoldfastError(
      'unknown-object',
      `VM ${vm.name} has no object "${label}" known on ${self}; it has ${all.map((one) => one.label).join(', ')}`,
    );
  }

  async function setCdromEjected(nameOrId: string, ejected: boolean): Promise<VmInfo> {
    const { vm, name } = find(nameOrId);
    await changes.setCdromEjected(find(vm), ejected);
    await control(find(vm), 'syncCdrom').catch((error: unknown) => {
      if (isError(error, 'not-running')) return;
      const { code, message } = asHoldfastError(error, 'internal');
      throw new HoldfastError(code, `The running guest of VM ${name} did not follow: ${message}`, {
        todo: 'The change takes effect at its next start, or when you repeat the command.',
      });
    });
    return again(vm);
  }

  /** Returns the VM as it is after the work. */
  async function after(nameOrId: string, work: (view: VmView) => Promise<void>): Promise<VmInfo> {
    const view = find(nameOrId);
    await work(view);
    return again(view.vm);
  }

  async function setDiskPolicy(
    nameOrId: string,
    disk: string,
    wanted: string | StoragePolicy,
  ): Promise<ObjectInfo> {
    const view = find(nameOrId);
    assertObjectDisk(view, disk);
    const policy = await options.policies.resolve('policy', wanted);
    await storage.setDiskPolicy(view.vm, disk, policy);
    events.emit(
      'storage.policySet',
      `The policy of ${view.name}/${disk} is ${policyText(policy)} now`,
      { vm: view.vm, name: view.name },
    );
    return object(`${view.name}/${disk}`);
  }

  return {
    policies: options.policies,
    upgrade: options.upgrade,
    consoles,
    async stop() {
      consoles.stop();
      imports.stop();
    },
    status,
    hosts,
    caughtUp: () => storage.caughtUp(),
    removeHost: createHostRemoval({ ...options, objects: () => objects({}), assertAwakeSince }),
    vms: () => infos().sort((a, b) => (a.name < b.name ? -1 : 1)),
    vm(nameOrId): VmDetail {
      const view = find(nameOrId);
      const { values } = storage.getMetadata(runnerService, restartKey, [view.vm]);
      const restart = readProofOfDeath(values[0]?.value);
      return { ...info(view), restart, objects: storage.objects(view.vm) };
    },
    objects,
    object,
    createVm: async (request) => again(await create(request)),
    importVm: (request) => imports.begin((fill) => create(request, fill)),
    changeVm: (nameOrId, change) => after(nameOrId, (view) => changes.change(view, change)),
    rebootVm: (nameOrId) => after(nameOrId, (view) => control(view, 'reboot')),
    resetVm: (nameOrId) => after(nameOrId, (view) => control(view, 'reset')),
    setCdromEjected,
    startVm,
    stopVm,
    serveDisk,
    setDiskPolicy,
    ...createVmMetadata(storage, find),
    async setRequired(nameOrId, disk, required) {
      const view = find(nameOrId);
      assertObjectDisk(view, disk);
      await storage.changeSpec(view.vm, { disk, required });
      return again(view.vm);
    },
    setBoot: (nameOrId, boot) => after(nameOrId, (view) => changes.setBoot(view, boot)),
    async removeVm(nameOrId) {
      const view = find(nameOrId);
      const at = running(view);
      // A power-off that can not be recorded now may never be recorded: the store says whether the VM can be removed.
      const isOff = at?.guest.state === 'stopping' && !view.accessible.accessible;
      if (at !== null && !isOff && !(await isOver(view, at))) {
        throw new HoldfastError('lock-held', `VM ${view.name} is ${at.guest.state} on ${at.host}`);
      }
      await assertNotServed(view);
      assertNotWanted(view);
      await storage.removeVm(view.vm);
      events.emit('vm.removed', `VM ${view.name} was removed`, { vm: view.vm, name: view.name });
    },
    recoveries: () => ha.recoveries(),
    events: () => events.all(),
    onEvent: (listener) => events.onEvent(listener),
  };
}
