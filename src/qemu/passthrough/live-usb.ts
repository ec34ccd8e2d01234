// The USB devices of a running guest. The launch record claims a device before QEMU gets it, and until QEMU has closed it.
// The record is compared with QEMU and the host's ports whenever the monitor connects and every two seconds, so it does not
// matter whether a daemon ran when a device was pulled.

import { aboutVm, asHoldfastError, HoldfastError } from '../../model/errors.ts';
import {
  type DeviceRequest,
  maxDevicesPerBus,
  requestsOf,
} from '../../model/passthrough/requests.ts';
import type { Mutex } from '../../model/primitives/mutex.ts';
import { runTool } from '../../platform/tool.ts';
import { atTick, type Timer } from '../../ports/clock.ts';
import type { GuestEvent, GuestLaunch } from '../../ports/guests.ts';
import { type GuestAccess, refuseWhileMigrating } from '../guest-access.ts';
import type { Assignment, Claim } from '../machine-launch.ts';
import { ifRefused, type QmpObject } from '../qmp/qmp.ts';
import { deviceIds } from '../qmp/queries.ts';
import { guestFailed } from '../run-files.ts';
import type { HostPassthrough } from './host-passthrough.ts';
import { nodeAt } from './usb-devices.ts';

export interface LiveUsbOptions extends GuestAccess {
  readonly passthrough: HostPassthrough;
  emit(event: GuestEvent): void;
}

const pollMs = 2000;
const retryMs = 30_000;
/** It includes the device's reset. */
const plugTimeoutMs = 30_000;
/** Above the sets of the command line, and those for disks. */
const firstFdSet = 20_000;
/** The tablet has port 1. */
const firstPort = 2;
/** What QEMU's controller has unless it is told otherwise. */
const usualPorts = 4;

/** Other guests keep the usual controller, which they also have on a migration's target of an older release. */
export const usbPortsFor = ({ usb = [] }: GuestLaunch): number | undefined =>
  usb.length > 0 ? firstPort - 1 + maxDevicesPerBus : undefined;

/** The requests of a start, each at its port and without a device. */
export function firstAssignments({ settings, usb = [] }: GuestLaunch): Assignment[] {
  const at = (first: number) => (request: DeviceRequest, index: number) => ({
    ...request,
    port: first + index,
    claim: null,
  });
  return [
    ...requestsOf({ pci: settings?.pci ?? [] }).map(at(0)),
    ...requestsOf({ usb }).map(at(firstPort)),
  ];
}

const idOf = ({ port }: Assignment): string => `usb-host${port}`;
const isPlugged = ({ claim, isPulled }: Assignment): boolean => claim !== null && isPulled !== true;
const requiredFirst = (a: DeviceRequest, b: DeviceRequest): number =>
  Number(a.isOptional) - Number(b.isOptional);

export class LiveUsb {
  readonly #options: LiveUsbOptions;
  readonly #changes: Mutex;
  /** By port: no device is tried before this time. */
  readonly #retryAtMs = new Map<number, number>();
  /** The ports at which QEMU is known to have a device. */
  readonly #confirmed = new Set<number>();
  #timer: Timer | null = null;

  constructor(options: LiveUsbOptions, changes: Mutex) {
    this.#options = options;
    this.#changes = changes;
  }

  /** Plugs in what the record claims. Rejects with `path-unusable` if QEMU refuses a required device. */
  async reconcile(): Promise<void> {
    if (this.#slots().length === 0) return;
    this.#watch();
    const { vm, host } = this.#options;
    const [refused] = await this.#changes.run(() => this.#settle());
    if (refused !== undefined) {
      throw new HoldfastError('path-unusable', aboutVm(vm, `on ${host}, ${refused}`));
    }
  }

  /** See `GuestDevices.setUsb`. */
  async set(texts: readonly string[]): Promise<string[]> {
    if (texts.length + this.#slots().length === 0) return [];
    return this.#changes.run(async () => {
      refuseWhileMigrating(this.#options);
      const { added, hasRoom } = await this.#follow(requestsOf({ usb: texts }));
      this.#watch();
      const [refused] = [...(await this.#settle()), ...(await this.#fill(added))];
      if (refused !== undefined) throw guestFailed(refused);
      if (!hasRoom) throw guestFailed('the guest has no free USB port until it is restarted');
      const unmet = this.#slots().filter((one) => one.claim === null && !one.isOptional);
      return unmet.map(({ pool }) => pool);
    });
  }

  #slots(): Assignment[] {
    return (this.#options.record()?.passed ?? []).filter(({ bus }) => bus === 'usb');
  }

  /** Takes effect in memory at once. */
  #save(port: number, slot: Assignment | null): Promise<void> {
    const { record, save } = this.#options;
    const others = (record()?.passed ?? []).filter((one) => one.bus !== 'usb' || one.port !== port);
    const passed = [...others, ...(slot === null ? [] : [slot])];
    return save({ passed: passed.sort((a, b) => a.bus.localeCompare(b.bus) || a.port - b.port) });
  }

  /** Makes the record have these requests. Those that stay keep their devices, the required ones first. */
  async #follow(requests: DeviceRequest[]): Promise<{ added: number[]; hasRoom: boolean }> {
    const { passed, machine } = this.#options.record() ?? {};
    if (passed === undefined) {
      throw guestFailed(
        'an older release started the guest, which can get none until it is restarted',
      );
    }
    const left = this.#slots().sort((a, b) => Number(isPlugged(b)) - Number(isPlugged(a)));
    const missing: DeviceRequest[] = [];
    for (const request of requests.sort(requiredFirst)) {
      const at = left.findIndex(({ pool }) => pool === request.pool);
      const [slot] = at < 0 ? [] : left.splice(at, 1);
      if (slot === undefined) missing.push(request);
      else if (slot.isOptional !== request.isOptional)
        await this.#save(slot.port, { ...slot, ...request });
    }
    for (const slot of left) {
      await this.#unplug(slot);
      await this.#save(slot.port, null);
      if (isPlugged(slot)) this.#tell('detached', slot);
    }
    const added: number[] = [];
    for (const request of missing) {
      let port = firstPort;
      while (this.#slots().some((one) => one.port === port)) port += 1;
      if (port > (machine?.usbPorts ?? usualPorts)) return { added, hasRoom: false };
      await this.#save(port, { ...request, port, claim: null });
      this.#retryAtMs.delete(port);
      added.push(port);
    }
    return { added, hasRoom: true };
  }

  /** Makes QEMU have the claimed devices that are still at their ports. Returns why required ones were refused. */
  async #settle(): Promise<string[]> {
    const refusals: string[] = [];
    for (const slot of this.#slots().filter(isPlugged)) {
      if (await this.#isGone(slot)) {
        await this.#unplug(slot);
        await this.#save(slot.port, { ...slot, isPulled: true });
        this.#tell('pulled', slot);
      } else if (!(await this.#isInQemu(slot))) {
        const refusal = await this.#plug(slot, { ...slot, claim: null });
        if (refusal !== null && !slot.isOptional) refusals.push(refusal);
      }
    }
    return refusals;
  }

  /** Finds devices for the requests that have none plugged in. `added`: the ports of new requests. */
  async #fill(added: readonly number[] = []): Promise<string[]> {
    const { passthrough, clock, isRunning, record } = this.#options;
    const find = (slot: Assignment, isNew: boolean): Claim | null => {
      const vm = record()?.vm;
      return vm !== undefined && isRunning() ? passthrough.replacementFor(vm, slot, isNew) : null;
    };
    const refusals: string[] = [];
    for (const slot of this.#slots().sort(requiredFirst)) {
      const isNew = added.includes(slot.port);
      if (isPlugged(slot) || clock.now() < (this.#retryAtMs.get(slot.port) ?? 0)) continue;
      if (!isNew && find(slot, false) === null) continue;
      await passthrough.refresh();
      const claim = find(slot, isNew);
      if (claim === null) continue;
      const filled = { ...slot, claim, isPulled: false };
      await this.#save(slot.port, filled);
      const refusal = await this.#plug(filled, slot);
      if (refusal === null) this.#tell('attached', filled);
      else refusals.push(refusal);
    }
    return refusals;
  }

  async #isInQemu(slot: Assignment): Promise<boolean> {
    if (this.#confirmed.has(slot.port)) return true;
    if ((await deviceIds(this.#options.qmp())).includes(idOf(slot))) this.#confirmed.add(slot.port);
    return this.#confirmed.has(slot.port);
  }

  async #isGone({ claim }: Assignment): Promise<boolean> {
    return (
      claim !== null && (await nodeAt(this.#options.passthrough.tree, claim.address)) !== claim.node
    );
  }

  /** Returns why QEMU has not got the device, and records `otherwise` then. If the outcome is unknown, the claim stays. */
  async #plug(slot: Assignment, otherwise: Assignment): Promise<string | null> {
    const { vm, clock, log, passthrough } = this.#options;
    const claim = slot.claim as Claim;
    try {
      await this.#addDevice(slot, claim);
      return null;
    } catch (error) {
      // QEMU runs commands in order, so this answer tells what became of one that has timed out.
      if (await this.#isInQemu(slot)) return null;
      const { reason } = asHoldfastError(error);
      passthrough.refused(claim.address, reason);
      this.#retryAtMs.set(slot.port, clock.now() + retryMs);
      await this.#save(slot.port, otherwise);
      const text = `the USB device ${claim.address} of pool ${slot.pool} cannot be passed: ${reason}`;
      log.warn(text, { vm });
      return text;
    }
  }

  /** The guest can open no node, so it gets a descriptor, through the monitor that is usually free. */
  async #addDevice(slot: Assignment, claim: Claim): Promise<void> {
    const { qmp, files, guardPath, passthrough } = this.#options;
    await passthrough.take(claim);
    // QEMU closes a USB device behind the back of its set, which then stays.
    const sets = ((await qmp().execute('query-fdsets')) as QmpObject[]).map((it) =>
      Number(it['fdset-id']),
    );
    const remove = (id: number) => qmp().execute('remove-fd', { 'fdset-id': id }).catch(ifRefused);
    const set = Math.max(firstFdSet, ...sets) + 1;
    if (set > firstFdSet + 1) await remove(set - 1); // an earlier daemon may have died before it did
    const device = [passthrough.tree.path(claim.node ?? ''), `${claim.vendor}:${claim.product}`];
    try {
      const pass = ['--pass-usb', files.screenSocket, String(set), ...device];
      await runTool(guardPath, pass, { timeoutMs: plugTimeoutMs });
      const place = { id: idOf(slot), bus: 'usb.0', port: String(slot.port) };
      const properties = { driver: 'usb-host', hostdevice: `/dev/fdset/${set}`, ...place };
      await qmp().execute('device_add', properties, plugTimeoutMs);
    } finally {
      await remove(set); // the device has a duplicate
    }
  }

  /** The guest has no say in it. */
  async #unplug(slot: Assignment): Promise<void> {
    if (!(await this.#isInQemu(slot))) return;
    this.#confirmed.delete(slot.port);
    await this.#options.qmp().execute('device_del', { id: idOf(slot) }, plugTimeoutMs);
  }

  #tell(change: 'attached' | 'detached' | 'pulled', { pool, claim }: Assignment): void {
    this.#options.emit({ type: 'usb', change, pool, address: claim?.address ?? '' });
  }

  /** Polls while the guest runs. `reconcile` follows each resume. */
  #watch(): void {
    const { vm, clock, log, isRunning } = this.#options;
    if (this.#timer !== null || !isRunning() || this.#slots().length === 0) return;
    const poll = async (): Promise<void> => {
      if (!isRunning()) return;
      await this.#settle();
      await this.#fill();
    };
    this.#timer = atTick(clock, pollMs, () => {
      void this.#changes
        .run(poll)
        .catch((error: unknown) =>
          log.debug(`cannot follow the USB devices: ${String(error)}`, { vm }),
        )
        .finally(() => {
          this.#timer = null;
          this.#watch();
        });
    });
  }
}
