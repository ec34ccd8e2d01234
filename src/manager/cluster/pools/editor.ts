// Checks an edit of a device pool or its members, and writes it to the cluster settings.

import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { vmSubject } from '../../../model/facts/subject.ts';
import type { HostId } from '../../../model/ids.ts';
import type { HostDevice } from '../../../model/passthrough/host-device.ts';
import {
  deviceOf,
  isSameMember,
  poolLimits,
  type StoredMember,
  type StoredPool,
  unknownPool,
} from '../../../model/passthrough/pool.ts';
import { assertRoom } from '../../../model/settings/editor.ts';
import type { SetSetting, SettingWrite } from '../../../model/settings/settings.ts';
import { namesText } from '../../../model/text/names-text.ts';
import type { HostContext } from '../../context/host.ts';
import { assertSettingsKnown, membersOf, membersOn, vmsNaming } from './members.ts';

export type PoolEdit = { readonly name: string } & (
  | { readonly kind: 'create'; readonly pool: StoredPool }
  | { readonly kind: 'describe'; readonly description: string }
  | { readonly kind: 'remove' }
  | {
      readonly kind: 'add';
      readonly host: HostId;
      readonly member: StoredMember;
      /** What the host has just listed. */
      readonly devices: readonly HostDevice[];
    }
  | { readonly kind: 'removeDevice'; readonly host: HostId; readonly member: StoredMember }
);

type Editing = HostContext & { readonly set: SetSetting };

export async function editPool(context: Editing, edit: PoolEdit): Promise<SettingWrite> {
  const { settings, storage } = context;
  await storage.caughtUp();
  assertSettingsKnown(context);
  if (edit.kind === 'create') return create(context, edit.name, edit.pool);
  if (edit.kind === 'removeDevice') {
    const { name, host, member } = edit;
    return drop(context, host, (one) => one.pool === name && isSameMember(one, member));
  }
  const pool = settings.get('devicePool', edit.name);
  if (pool === null) throw unknownPool(edit.name);
  if (edit.kind === 'remove') return remove(context, edit.name);
  if (edit.kind === 'add') return add(context, edit);
  return context.set('devicePool', { ...pool, description: edit.description }, edit.name);
}

async function create(context: Editing, name: string, pool: StoredPool): Promise<SettingWrite> {
  const { settings } = context;
  if (settings.get('devicePool', name) !== null)
    throw new HoldfastError('name-in-use', `There is a device pool named ${name} already`);
  assertRoom(settings.all('devicePool').size, poolLimits.pools, 'device pools');
  // A host that was cut off may have added devices to an earlier pool of this name.
  await empty(context, name);
  return context.set('devicePool', pool, name);
}

async function remove(context: Editing, name: string): Promise<SettingWrite> {
  const users = vmsNaming(context.storage.vms(), name);
  if (users.length > 0) {
    const text = `Device pool ${name} is named by ${namesText(users.map((one) => one.name))}`;
    const show = action('GET /v1/device-pools/:pool', { pool: name });
    throw new HoldfastError('conflict', text, {
      hint: advise`Take it from its VMs first. ${show} lists them.`,
      subjects: users.map(vmSubject),
    });
  }
  await empty(context, name);
  return context.set('devicePool', null, name);
}

async function add(
  context: Editing,
  { host, member, devices }: PoolEdit & { kind: 'add' },
): Promise<SettingWrite> {
  const members = membersOn(context.settings, host);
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
  assertRoom(kept.length, poolLimits.membersPerHost, 'devices in pools', 'A host');
  const sorted = [...kept, member].sort((a, b) => (a.address < b.address ? -1 : 1));
  return context.set('poolMembers', { members: sorted }, host);
}

async function empty(context: Editing, pool: string): Promise<void> {
  const hosts = new Set(membersOf(context.settings, pool).map(({ host }) => host));
  await Promise.all([...hosts].map((host) => drop(context, host, (one) => one.pool === pool)));
}

function drop(
  context: Editing,
  host: HostId,
  isDropped: (member: StoredMember) => boolean,
): Promise<SettingWrite> {
  const members = membersOn(context.settings, host).filter((one) => !isDropped(one));
  return context.set('poolMembers', { members }, host);
}
