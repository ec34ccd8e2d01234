// Device pools as users see and change them. The settings have the members, and each host is asked for their states.

import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import type { HostDevice } from '../../../model/passthrough/host-device.ts';
import {
  busNames,
  canonicalAddress,
  deviceOf,
  idsText,
  isGone,
  isSameMember,
  type StoredPool,
  stateOf,
  unknownPool,
} from '../../../model/passthrough/pool.ts';
import type { Precondition } from '../../../model/settings/editor.ts';
import type { SettingWrite } from '../../../model/settings/settings.ts';
import { namesText } from '../../../model/text/names-text.ts';
import { AnyNetwork } from '../../../peer/any-network.ts';
import { inTime } from '../../../ports/clock.ts';
import type {
  DevicePoolReply,
  DevicePoolRequest,
  DevicePoolSaved,
  HostDeviceReply,
  PoolDeviceRequest,
} from '../../../schema/cluster/device-pools.ts';
import type { HostContext } from '../../context/host.ts';
import { refused } from '../../refused.ts';
import { additionNotes, admittedDevice, asMember } from './admission.ts';
import { editPool, type PoolEdit } from './editor.ts';
import { LocalDevices } from './local-devices.ts';
import {
  allMembers,
  assertSettingsKnown,
  type HostMember,
  membersOf,
  membersOn,
  type PoolCount,
  poolCounts,
  vmsNaming,
} from './members.ts';
import type { PoolMessages } from './messages.ts';

/** For each of two networks. A client gives up on a question after 5 s. */
const stateTimeoutMs = 2000;
/** For a request that is of no use without the host's answer. */
const listTimeoutMs = 25_000;

/** Without the hosts that did not answer. */
type Listings = ReadonlyMap<HostId, readonly HostDevice[]>;

export class DevicePools {
  readonly #context: HostContext;
  readonly #network: AnyNetwork<PoolMessages>;
  readonly #local: LocalDevices;

  constructor(context: HostContext) {
    this.#context = context;
    this.#network = new AnyNetwork(context.peers);
    this.#local = new LocalDevices(context);
    this.#network.serve('pool.devices', () => this.#local.list());
  }

  counts(): PoolCount[] {
    return poolCounts(this.#context);
  }

  async hostDevices(name: string, isAll = false): Promise<HostDeviceReply[]> {
    const host = this.#host(name);
    assertSettingsKnown(this.#context);
    const devices = await this.#devicesOf(host);
    const members = membersOn(this.#context.settings, host);
    const pools = new Map(members.map((one) => [deviceOf(one, devices), one.pool]));
    const isOfInterest = (device: HostDevice): boolean =>
      pools.has(device) || device.obstacle?.kind !== 'infrastructure';
    return devices
      .filter((device) => isAll || isOfInterest(device))
      .map((device) => {
        const { deviceClass, serial = null, usedBy, ...rest } = device;
        const user = usedBy === null ? null : this.#vm(usedBy);
        return {
          ...rest,
          serial,
          class: deviceClass,
          pool: pools.get(device) ?? null,
          usedBy: user,
        };
      });
  }

  async list(asksHosts = true): Promise<DevicePoolReply[]> {
    const { settings } = this.#context;
    assertSettingsKnown(this.#context);
    const listings = await this.#listings(asksHosts ? allMembers(settings) : []);
    return [...settings.all('devicePool')].map(([name, pool]) => this.#shown(name, pool, listings));
  }

  /** As the settings have them. It asks no host. */
  stored() {
    const { settings } = this.#context;
    return [...settings.all('devicePool')].map(([name, { bus }]) => ({
      name,
      bus,
      devices: membersOf(settings, name),
    }));
  }

  async show(name: string): Promise<DevicePoolReply> {
    const pool = this.#find(name);
    return this.#shown(name, pool, await this.#listings(membersOf(this.#context.settings, name)));
  }

  async create({ name, bus, description = '' }: DevicePoolRequest): Promise<DevicePoolSaved> {
    const pool = { bus, description };
    const written = await this.#edit({ kind: 'create', name, pool });
    this.#emit('pool.set', name, `Device pool ${name} was created for ${busNames[bus]} devices`);
    return this.#saved(name, pool, written);
  }

  async describe(
    name: string,
    description: string,
    condition?: Precondition,
  ): Promise<DevicePoolSaved> {
    const pool = await this.#findLatest(name);
    const written = await this.#edit({ kind: 'describe', name, description }, condition);
    this.#emit('pool.set', name, `Device pool ${name} has a new description`);
    return this.#saved(name, { ...pool, description }, written);
  }

  async remove(name: string, condition?: Precondition): Promise<DevicePoolSaved> {
    await this.#findLatest(name);
    const shown = await this.show(name);
    const written = await this.#edit({ kind: 'remove', name }, condition);
    this.#emit('pool.removed', name, `Device pool ${name} was removed`);
    return { ...shown, ...written, notes: shown.devices.flatMap(keptNote) };
  }

  async add(name: string, request: PoolDeviceRequest): Promise<DevicePoolSaved> {
    const pool = await this.#findLatest(name);
    const host = this.#host(request.host);
    const devices = await this.#devicesOf(host);
    const device = admittedDevice({ name, ...pool }, request, devices);
    const member = asMember(name, device, devices);
    const written = await this.#edit({ kind: 'add', name, host, member, devices });
    const text = `Device ${member.address} (${idsText(member)}) of ${host} was added to pool ${name}`;
    this.#emit('pool.deviceAdded', name, text, { host, address: member.address });
    const notes = additionNotes(device, membersOf(this.#context.settings, name));
    return this.#saved(name, pool, written, notes);
  }

  async removeDevice(name: string, hostName: string, address: string): Promise<DevicePoolSaved> {
    const { settings } = this.#context;
    await settings.catchUp();
    const host = this.#host(hostName);
    const members = membersOf(settings, name).filter((one) => one.host === host);
    const [first] = members;
    // A member outlives its pool if it was added where the removal was not known.
    const left = first && settings.get('devicePool', name) === null;
    const pool = left ? { bus: first.bus, description: '' } : this.#find(name);
    const listings = await this.#listings(members);
    const member = memberAt(members, address, listings.get(host) ?? [], { name, host });
    const written = await this.#edit({ kind: 'removeDevice', name, host, member });
    const text = `Device ${member.address} (${idsText(member)}) of ${host} was removed from pool ${name}`;
    this.#emit('pool.deviceRemoved', name, text, { host, address: member.address });
    const saved = await this.#saved(name, pool, written, keptNote(this.#member(member, listings)));
    if (saved.devices.length > 0 || saved.vms.length === 0) return saved;
    const vms = namesText(saved.vms.map((one) => one.name));
    return { ...saved, notes: [...saved.notes, `The pool has no device left for ${vms}.`] };
  }

  #find(name: string): StoredPool {
    assertSettingsKnown(this.#context);
    const pool = this.#context.settings.get('devicePool', name);
    if (pool === null) throw unknownPool(name);
    return pool;
  }

  #edit(edit: PoolEdit, condition?: Precondition): Promise<SettingWrite> {
    const context = this.#context;
    return context.settings.edit((set) => editPool({ ...context, set }, edit), condition);
  }

  async #findLatest(name: string): Promise<StoredPool> {
    await this.#context.settings.catchUp();
    return this.#find(name);
  }

  #host(name: string): HostId {
    const host = this.#context.members().find((one) => one === name);
    if (host !== undefined) return host;
    throw new HoldfastError('unknown-host', `The cluster has no host ${name}`);
  }

  async #devicesOf(host: HostId, timeoutMs = listTimeoutMs): Promise<readonly HostDevice[]> {
    const { self, clock, isWitness } = this.#context;
    if (isWitness(host)) return [];
    if (host !== self) return this.#network.ask(host, 'pool.devices', null, timeoutMs);
    const late = () => new HoldfastError('timeout', `${self} did not list its devices in time`);
    return inTime(clock, timeoutMs, this.#local.list(), late);
  }

  async #listings(members: readonly HostMember[]): Promise<Listings> {
    const hosts = [...new Set(members.map(({ host }) => host))];
    const answers = await Promise.all(
      hosts.map((host) => this.#devicesOf(host, stateTimeoutMs).catch(() => null)),
    );
    return new Map(hosts.flatMap((host, at) => (answers[at] ? [[host, answers[at]]] : [])));
  }

  #vm(vm: string): { vm: string; name: string } {
    return { vm, name: this.#context.storage.vm(vm as VmId)?.name ?? vm };
  }

  #member(member: HostMember, listings: Listings): DevicePoolReply['devices'][number] {
    const { host, vendor, product, serial = null, name } = member;
    const devices = listings.get(host);
    const device = devices && deviceOf(member, devices);
    return {
      host,
      address: (device ?? member).address,
      ...{ vendor, product, serial, name },
      state: devices === undefined ? 'unknown' : stateOf(device),
      ...(device && !isGone(device) && { reachesOutside: device.reachesOutside }),
      problem: device?.obstacle?.detail ?? null,
      ...(device?.usedBy && { usedBy: this.#vm(device.usedBy) }),
    };
  }

  #shown(name: string, pool: StoredPool, listings: Listings): DevicePoolReply {
    const { settings, storage } = this.#context;
    return {
      name,
      ...pool,
      devices: membersOf(settings, name).map((member) => this.#member(member, listings)),
      vms: vmsNaming(storage.vms(), name).map(({ vm }) => this.#vm(vm)),
    };
  }

  async #saved(name: string, pool: StoredPool, written: SettingWrite, notes: string[] = []) {
    const listings = await this.#listings(membersOf(this.#context.settings, name));
    return { ...this.#shown(name, pool, listings), ...written, notes };
  }

  #emit(
    type: `pool.${'set' | 'removed' | 'deviceAdded' | 'deviceRemoved'}`,
    pool: string,
    text: string,
    data = {},
  ): void {
    this.#context.emit(type, text, undefined, { pool, ...data }, []);
  }
}

/** The member that `pool show` lists with this address or serial number. */
function memberAt(
  members: readonly HostMember[],
  given: string,
  devices: readonly HostDevice[],
  { name, host }: { name: string; host: string },
): HostMember {
  const [member, other] = members.filter(
    (one) =>
      one.serial === given || (deviceOf(one, devices) ?? one).address === canonicalAddress(given),
  );
  const show = action('GET /v1/device-pools/:pool', { pool: name });
  if (member === undefined) {
    const text = `pool ${name} has no device ${given} on ${host}`;
    throw refused('address', text, advise`Run ${show} to see its devices.`);
  }
  if (other === undefined || isSameMember(member, other)) return member;
  const byPort = [member, other].find(({ serial }) => serial === undefined);
  if (byPort !== undefined) return byPort;
  const text = `pool ${name} has several devices at ${given} on ${host}`;
  throw refused('address', text, advise`Give the serial number that ${show} lists.`);
}

function keptNote({ host, address, state, usedBy }: DevicePoolReply['devices'][number]): string[] {
  if (state === 'unknown')
    return [
      `${host} does not answer. A guest there may get ${address} until ${host} learns of this.`,
    ];
  if (state !== 'used' || usedBy === undefined) return [];
  return [
    `The guest of VM ${usedBy.name} keeps ${address} of ${host} until it stops. After that no guest gets the device.`,
  ];
}
