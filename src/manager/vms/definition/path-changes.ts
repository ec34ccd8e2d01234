// Gives a disk at a path another path, or takes what its path names now. The hosts are asked first what they have there.

import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import type { VmId } from '../../../model/ids.ts';
import { sameJson } from '../../../model/json.ts';
import { savedMemoryOf } from '../../../model/snapshots/saved-memory.ts';
import { isPlainPath, type PathDisk } from '../../../model/vm/path-disk.ts';
import { isPathDisk, pathDisks, type VmSpec } from '../../../model/vm/vm.ts';
import type { SpecEditor } from '../../../storage/api/storage.ts';
import { refused } from '../../refused.ts';
import type { VmChange } from '../../requests.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { assertPathsFree } from './parts/disks.ts';

export function pathChangesOf({ disks = {} }: VmChange) {
  return Object.entries(disks).filter(([, it]) => it.path !== undefined || it.identity === null);
}

export async function checkedPathEditor(
  context: VmContext,
  vm: VmId,
  change: VmChange,
): Promise<SpecEditor> {
  const { views, storage, upgrade } = context;
  const { pathIdentities } = context.runner;
  const changes = pathChangesOf(change);
  if (changes.length === 0) return (spec) => spec;
  upgrade.require('pathIdentity');
  const { spec: seen } = views.find(vm);
  const found = new Map<string, { readonly was: PathDisk; readonly now: PathDisk }>();
  for (const [name, { path, identity, unfenced }] of changes) {
    const was = pathDisks(seen.disks).find((one) => one.name === name);
    if (was === undefined) throw refused(name, `VM ${seen.name} has no such disk at a path`);
    if (path !== undefined && !isPlainPath(path))
      throw refused(`${name}.path`, 'a path must be absolute, without . or ..');
    assertOff(context, vm, seen);
    const disk = unfenced ? { ...was, unfenced } : was;
    const how = identity === null ? 'replaced' : 'renamed';
    found.set(name, { was, now: await pathIdentities[how](seen, disk, path ?? was.path) });
  }
  return (spec) => {
    assertOff(context, vm, spec);
    const disks = spec.disks.map((disk) => {
      const { was, now } = found.get(disk.name) ?? {};
      if (was === undefined || now?.identity === undefined) return disk;
      const isAt = (one: PathDisk) =>
        isPathDisk(disk) &&
        disk.path === one.path &&
        sameJson(disk.identity ?? [], one.identity ?? []);
      if (isAt(was) || isAt(now)) return { ...disk, path: now.path, identity: now.identity };
      throw new HoldfastError('conflict', `${disk.name} of VM ${spec.name} has just been changed`);
    });
    assertPathsFree({ ...spec, disks }, () => storage.vms().filter((one) => one.vm !== vm));
    return { ...spec, disks };
  };
}

/** A guest keeps the file that it has opened, also one that is paused on a host that is cut off. Saved memory has cached it. */
function assertOff({ views, ha }: VmContext, vm: VmId, spec: VmSpec): void {
  const hasGuest = views.running(views.find(vm)) !== null || savedMemoryOf(spec) !== null;
  if (!hasGuest && ha.protectionStatus(vm).status !== 'protected') return;
  const text = `VM ${spec.name} is not powered off, and its guest would go on with the former disk`;
  throw new HoldfastError('conflict', text, {
    hint: advise`Stop it first: ${action('POST /v1/vms/:vm/stop', { vm: spec.name })}.`,
  });
}
