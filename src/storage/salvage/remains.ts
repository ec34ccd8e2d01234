// What is left of a VM for a recovery: the newest records that the directory or any adopted drive has, with each unreachable
// component at the host where its files have been found. These records are never stored.

import { namedComponents } from '../../model/disk-copies.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { ComponentId, HostId, ObjectId, StoreId, VmId } from '../../model/ids.ts';
import { type Component, type DiskRecord, type PartialReplica } from '../../model/record.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { objectOf } from '../block/orphans.ts';
import { createDirectory, type Directory, type DirectoryEntry } from '../directory/directory.ts';
import type { DirectoryParts } from '../directory/parts.ts';
import type { SalvageMessages, SalvageSource } from './messages.ts';

interface Copy {
  readonly component: ComponentId;
  readonly host: HostId;
  readonly formerStore: StoreId;
  readonly isOutdated: boolean;
  readonly version: number;
  readonly epoch: number;
}

export interface RemainsOptions extends Pick<DirectoryParts, 'peer' | 'directory' | 'isReachable'> {
  readonly found: {
    copies(): Promise<Copy[]>;
    records(nameOrId: string): Promise<DirectoryEntry[]>;
  };
}

export interface Remains {
  /** A directory with only this VM. */
  readonly records: Directory;
  /** Its requests for components that were found go to the found files. */
  readonly peer: TypedPeer<SalvageMessages>;
}

export async function remainsOf(options: RemainsOptions, vm: VmId): Promise<Remains> {
  const { directory, found, isReachable } = options;
  const [copies, former] = await Promise.all([found.copies(), found.records(vm)]);
  const namespaces = [directory.namespace(vm), ...former.map(({ record }) => record)];
  const objects = namespaces.flatMap((it) =>
    it?.kind === 'namespace' ? [it.id, ...it.disks] : [],
  );
  const remains = createDirectory();
  const foundIds = new Map<ObjectId, ReadonlySet<ComponentId>>();
  for (const entry of [...objects.flatMap((object) => directory.get(object) ?? []), ...former]) {
    const { record, ballot } = entry;
    if (record.kind === 'namespace') remains.update(entry);
    if (record.kind !== 'disk') continue;
    const away = namedComponents(record).filter(({ host, store }) => !isReachable(host, store));
    const used = copies.filter(({ component }) => away.some(({ id }) => id === component));
    if (remains.update({ record: located(record, used), ballot }))
      foundIds.set(record.id, new Set(used.map(({ component }) => component)));
  }
  const plain = typedPeer<SalvageMessages>(options.peer);
  const marked = <Body extends SalvageSource>(body: Body): Body =>
    foundIds.get(objectOf(body.component))?.has(body.component) ? { ...body, isFound: true } : body;
  const peer: Remains['peer'] = {
    ...plain,
    ask: (host, type, body, ...rest) => plain.ask(host, type, marked(body), ...rest),
    request: (host, type, body, ...rest) => plain.request(host, type, marked(body), ...rest),
  };
  return { records: remains, peer };
}

function located(record: DiskRecord, copies: readonly Copy[]): DiskRecord {
  const { blueprint, retired, partials, upToDate, inSync } = record;
  const outdated = new Set<ComponentId>();
  function locate<One extends Component>(one: One): One {
    const [best] = copies
      .filter(({ component }) => component === one.id)
      .sort((a, b) => b.version - a.version);
    if (best === undefined) return one;
    const isWritten = record.inSync.includes(one.id) || partials?.some(({ id }) => id === one.id);
    const hasMissedWriter = isWritten === true && best.epoch < record.fence.epoch;
    if (best.isOutdated || hasMissedWriter || one.formerStores?.includes(best.formerStore))
      outdated.add(one.id);
    return { ...one, host: best.host };
  }
  function locatePartial(one: PartialReplica): PartialReplica {
    const { isComplete, ...found } = locate(one);
    if (isComplete === undefined) return found;
    return outdated.has(one.id) ? { ...found, refusal: 'damaged' } : { ...found, isComplete };
  }
  const mirrors = blueprint.mirrors.map(({ stripes }) => ({ stripes: stripes.map(locate) }));
  return {
    ...record,
    blueprint: { ...blueprint, mirrors },
    ...(retired && { retired: retired.map(locate) }),
    ...(partials && { partials: partials.map(locatePartial) }),
    ...(upToDate && { upToDate: upToDate.filter(({ id }) => !outdated.has(id)) }),
    inSync: inSync.filter((id) => !outdated.has(id)),
  };
}

/** The VM with this name or id that an adopted drive describes; null: there is none. */
export async function formerVm({ found }: RemainsOptions, nameOrId: string): Promise<VmId | null> {
  const records = (await found.records(nameOrId)).map(({ record }) => record);
  const vms = [...new Set(records.flatMap(({ kind, vm }) => (kind === 'namespace' ? vm : [])))];
  if (vms.length <= 1) return vms[0] ?? null;
  throw new HoldfastError('conflict', `Adopted drives have several VMs named ${nameOrId}`, {
    hint: `Give one of their ids: ${vms.join(', ')}.`,
  });
}
