// Writes device pools and their members to the cluster settings. Of the hosts that reach each other, the first by name
// makes all edits, one at a time, so that none is based on a list that another is replacing.

import { HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import { vmSubject } from '../../model/facts/subject.ts';
import type { HostId } from '../../model/ids.ts';
import {
  deviceOf,
  isSameMember,
  poolLimits,
  type StoredMember,
  type StoredPool,
  unknownPool,
} from '../../model/passthrough/pool.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import type { SettingWrite } from '../../model/settings/settings.ts';
import { namesText } from '../../model/text/names-text.ts';
import { AnyNetwork } from '../../peer/any-network.ts';
import type { HostContext } from '../context/host.ts';
import { assertSettingsKnown, membersOf, membersOn, vmsNaming } from './members.ts';
import type { PoolEdit, PoolMessages } from './messages.ts';

const editTimeoutMs = 30_000;

export class PoolEditor {
  readonly #context: HostContext;
  readonly #network: AnyNetwork<PoolMessages>;
  readonly #edits = new Mutex();

  constructor(context: HostContext) {
    this.#context = context;
    this.#network = new AnyNetwork(context.peers);
    this.#network.serve('pool.edit', (edit) => this.#editHere(edit));
  }

  async edit(edit: PoolEdit): Promise<SettingWrite> {
    const { self, members, upgrade, settings } = this.#context;
    upgrade.require('passthrough');
    const [host = self] = members()
      .filter((one) => one === self || this.#network.reaches(one))
      .sort();
    const peer = this.#network.peers.find((one) => one.isConnected(host));
    if (host === self || peer === undefined) return this.#editHere(edit);
    const written = await peer.ask(host, 'pool.edit', edit, editTimeoutMs);
    if (!written.durableOn.includes(self)) await settings.catchUp();
    return written;
  }

  #editHere(edit: PoolEdit): Promise<SettingWrite> {
    const { settings, storage } = this.#context;
    return this.#edits.run(async () => {
      await Promise.all([settings.catchUp(), storage.caughtUp()]);
      assertSettingsKnown(this.#context);
      if (edit.kind === 'create') return this.#create(edit.name, edit.pool);
      if (edit.kind === 'removeDevice')
        return this.#drop(
          edit.host,
          (one) => one.pool === edit.name && isSameMember(one, edit.member),
        );
      const pool = settings.get('devicePool', edit.name);
      if (pool === null) throw unknownPool(edit.name);
      if (edit.kind === 'remove') return this.#remove(edit.name);
      if (edit.kind === 'add') return this.#add(edit);
      return settings.set('devicePool', { ...pool, description: edit.description }, edit.name);
    });
  }

  async #create(name: string, pool: StoredPool): Promise<SettingWrite> {
    const { settings } = this.#context;
    if (settings.get('devicePool', name) !== null)
      throw new HoldfastError('name-in-use', `There is a device pool named ${name} already`);
    if (settings.all('devicePool').size >= poolLimits.pools)
      throw full(`A cluster has at most ${poolLimits.pools} device pools`);
    // A host that was cut off may have added devices to an earlier pool of this name.
    await this.#empty(name);
    return settings.set('devicePool', pool, name);
  }

  async #remove(name: string): Promise<SettingWrite> {
    const { settings, storage } = this.#context;
    const users = vmsNaming(storage.vms(), name);
    if (users.length > 0) {
      const text = `Device pool ${name} is named by ${namesText(users.map((one) => one.name))}`;
      const show = action('GET /v1/device-pools/:pool', { pool: name });
      throw new HoldfastError('conflict', text, {
        hint: advise`Take it from its VMs first. ${show} lists them.`,
        subjects: users.map(vmSubject),
      });
    }
    await this.#empty(name);
    return settings.set('devicePool', null, name);
  }

  async #add({ host, member, devices }: PoolEdit & { kind: 'add' }): Promise<SettingWrite> {
    const { settings } = this.#context;
    const members = membersOn(settings, host);
    const device = deviceOf(member, devices);
    const known = members.find((one) => deviceOf(one, devices) === device);
    if (known !== undefined && known.pool !== member.pool) {
      const text = `Device ${member.address} of ${host} is in pool ${known.pool}`;
      const hint = `A device is in one pool only. Remove it from ${known.pool} first.`;
      throw new HoldfastError('conflict', text, { hint });
    }
    // A member that is tied to this address has been replaced by the new one.
    const isReplaced = (one: StoredMember): boolean =>
      one.pool === member.pool && one.address === member.address && one.serial === undefined;
    const kept = members.filter((one) => one !== known && !isReplaced(one));
    if (kept.length >= poolLimits.membersPerHost)
      throw full(`A host has at most ${poolLimits.membersPerHost} devices in pools`);
    const sorted = [...kept, member].sort((a, b) => (a.address < b.address ? -1 : 1));
    return settings.set('poolMembers', { members: sorted }, host);
  }

  async #empty(pool: string): Promise<void> {
    const hosts = new Set(membersOf(this.#context.settings, pool).map(({ host }) => host));
    await Promise.all([...hosts].map((host) => this.#drop(host, (one) => one.pool === pool)));
  }

  #drop(host: HostId, isDropped: (member: StoredMember) => boolean): Promise<SettingWrite> {
    const { settings } = this.#context;
    const members = membersOn(settings, host).filter((one) => !isDropped(one));
    return settings.set('poolMembers', { members }, host);
  }
}

function full(text: string): HoldfastError {
  return new HoldfastError('no-capacity', text, { hint: 'Remove one first.', subjects: [] });
}
