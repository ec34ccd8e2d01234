// A VM's hard disks and CD-ROM images.

import { HoldfastError } from '../../../../model/errors.ts';
import { vmSubject } from '../../../../model/facts/subject.ts';
import { withoutNulls } from '../../../../model/json.ts';
import { diskBytesFor } from '../../../../model/limits.ts';
import { namedStorageOf } from '../../../../model/storage/backing.ts';
import { builtInStorage } from '../../../../model/storage/storage.ts';
import { assertDistinctLabels } from '../../../../model/vm/device-labels/labels.ts';
import {
  type DiskSettings,
  diskSettingsOf,
  isExcluded,
  withDiskSettings,
} from '../../../../model/vm/disk-settings.ts';
import { effectiveSettings } from '../../../../model/vm/effective-limits.ts';
import { formatProblem } from '../../../../model/vm/image-signature.ts';
import { sharesData } from '../../../../model/vm/path-disk.ts';
import {
  cdromNames,
  cdromOf,
  type DiskSpec,
  hardDisks,
  isObjectDisk,
  isPathDisk,
  pathDisks,
  rbdDisks,
  userOfPath,
  type VmSpec,
} from '../../../../model/vm/vm.ts';
import type { Runner } from '../../../../runner/api.ts';
import type { VmChangeBody } from '../../../../schema/vm/vm-change.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { refused } from '../../../refused.ts';
import type { DiskRequest } from '../../../requests.ts';
import { withDiskLayout } from '../layout.ts';
import type { CopySource, CopyStep, Part, SourceDisk } from '../part.ts';
import { withImages } from '../rbd-disks.ts';
import { assertDiskSettings } from '../spec.ts';
export const disksPart: Part = {
  async create(base, request, { context, vm, layout }) {
    const { storage, runner, identities, projectLimits } = context;
    const disks = await Promise.all(
      base.disks.map((it) =>
        isPathDisk(it)
          ? runner.pathIdentities.identified(base, it)
          : projectLimits.limitScratch(base, it),
      ),
    );
    const spec = withDiskLayout({ ...base, disks }, layout);
    await assertPathFormats(request.disks, runner);
    const others = () => storage.vms().filter((one) => one.vm !== vm);
    assertPathsFree(spec, others);
    if (rbdDisks(spec.disks).length === 0) return spec;
    await identities.owners.caughtUp(); // for the images of other VMs
    return withImages(spec, vm, runner.cephPools, others);
  },
  change: withChangedDisks,
  check({ disks }, { context, touches }) {
    if (touches('disks') && disks.some(isExcluded)) context.upgrade.require('excludedDisks');
  },
  copy(spec, step) {
    const cdroms = cdromNames.flatMap((drive) => cdromOf(spec, drive) ?? []);
    const policy = step.options.policy ?? cdroms[0]?.policy;
    const sized = (name: string) => ({ sizeBytes: contentOf(step.source, name)?.sizeBytes });
    return {
      disks: hardDisks(spec.disks).map((disk, index) =>
        diskRequest(disk, index === 0 && spec.boot === 'disk', step),
      ),
      ...Object.fromEntries(cdroms.map(({ name }) => [name, sized(name)])),
      ...(policy !== undefined && { policy }),
    };
  },
};

export function contentOf({ disks }: CopySource, name: string): SourceDisk | undefined {
  return disks.find((disk) => disk.name === name);
}

/** Unless the user chooses, a disk stays in its storage. If the cluster lacks that, it goes to the default storage. */
function diskRequest(
  disk: DiskSpec,
  isBoot: boolean,
  { context, origin, source, options }: CopyStep,
): DiskRequest {
  const content = contentOf(source, disk.name);
  // Any other source, such as a backup, must not be able to name an image.
  if (origin === 'cephRecovery' && content?.image && content.storage)
    return { ...diskSettingsOf(disk), storage: content.storage, image: content.image };
  const own = isObjectDisk(disk) ? disk : null;
  // A file or an adopted image may have any size.
  const sizeBytes = diskBytesFor(content?.sizeBytes ?? own?.sizeBytes ?? 0);
  const common = { ...diskSettingsOf(disk), sizeBytes };
  if (own?.scratch === true) return { ...common, scratch: true };
  const named = namedStorageOf(disk);
  const former = named && !context.runner.cephPools.isUndefined(named) ? named : undefined;
  const storage = options.storage ?? ((options.policy ?? own) ? builtInStorage : former);
  if (storage !== builtInStorage)
    return { ...common, ...effectiveSettings(disk), ...(storage && { storage }) };
  const policy = options.policy ?? own?.policy;
  return {
    ...common,
    storage,
    ...(policy !== undefined && { policy }),
    ...(own?.required === false && !isBoot && { required: false }),
  };
}

/** Absent keys stay as they are; null removes a setting. */
export type DiskSettingsChange = NonNullable<VmChangeBody['disks']>[string];

function withChangedDisks(spec: VmSpec, { disks: changes = {} }: VmChangeBody): VmSpec {
  for (const name of Object.keys(changes)) {
    const disk = spec.disks.find((one) => one.name === name);
    if (disk === undefined) throw refused(name, `VM ${spec.name} has no such disk`);
    if ('media' in disk)
      throw refused(
        name,
        'only a hard disk has a label, a bus, a serial number, limits and `backup`',
      );
  }
  const disks = spec.disks.map((disk) => {
    const change = changes[disk.name];
    return change === undefined ? disk : changedDisk(disk, change);
  });
  const isRelabelled = Object.values(changes).some(({ label }) => label);
  if (isRelabelled) assertDistinctLabels('disks', hardDisks(disks));
  return { ...spec, disks };
}

function changedDisk(
  disk: DiskSpec,
  { limits, identity: _identity, path: _path, unfenced, ...plain }: DiskSettingsChange,
): DiskSpec {
  const settings = withoutNulls({
    ...diskSettingsOf(disk),
    ...plain,
    limits: limits === null ? null : withoutNulls({ ...disk.limits, ...limits }),
  }) as DiskSettings;
  assertDiskSettings(disk.name, settings);
  const changed = withDiskSettings(disk, settings);
  if (!isPathDisk(changed)) {
    if (unfenced) throw refused(disk.name, 'only a disk with a `path` can be unfenced');
    return changed;
  }
  const { unfenced: was, ...rest } = changed;
  return {
    ...rest,
    ...((unfenced ?? was) && { unfenced: true }),
  };
}

/** Throws for a file that has another format than it would be opened with. Only for a new VM: afterwards its guest may
 * write any header. */
export async function assertPathFormats(
  disks: readonly DiskRequest[],
  runner: Runner,
): Promise<void> {
  const problems = await Promise.all(
    disks.map(async ({ path, format }) =>
      path === undefined || format === 'raw'
        ? null
        : formatProblem(path, format, await runner.pathHead(path)),
    ),
  );
  for (const [index, problem] of problems.entries()) {
    if (problem !== null) throw refused(`disks[${index}].path`, problem.text, problem.hint);
  }
}

/** Throws if two VMs, or two disks of one VM, would write to the same file or device, also under different paths. */
export function assertPathsFree(spec: VmSpec, others: () => readonly VmView[]): void {
  const disks = pathDisks(spec.disks);
  for (const [index, disk] of disks.entries()) {
    const own = disks.slice(0, index).find((one) => sharesData(one, disk));
    const other = own ? undefined : userOfPath(disk, others());
    if (own === undefined && other === undefined) continue;
    const user = own ? `its ${own.name}` : `VM ${other?.name}`;
    const text = `${disk.name} of VM ${spec.name}: ${disk.path} is already used by ${user}`;
    const ofSameVm = other?.name === spec.name ? pathDisks(other.spec.disks) : [];
    const renamed = ofSameVm.find((one) => one.path !== disk.path && sharesData(one, disk));
    const hint = `If that disk has this path now, run \`holdfast disk set ${spec.name}/${renamed?.name} --path ${disk.path}\`.`;
    const subjects = other ? [vmSubject(other)] : [];
    throw new HoldfastError('name-in-use', text, { subjects, ...(renamed && { hint }) });
  }
}
