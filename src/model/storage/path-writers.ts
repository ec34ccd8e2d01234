// The guests that may write to a VM's disks at paths, as the VM's record lists them. A guest is listed before it opens
// such a disk, and leaves only on a proof that it cannot write any more. See docs/internals/protocols/shared-disks.md.

import { aboutVm, HoldfastError } from '../errors.ts';
import { action, advise, type Hint } from '../facts/action.ts';
import { type Advice, byCommand, run } from '../facts/advice.ts';
import type { Epoch, HostId } from '../ids.ts';
import type { JsonValue } from '../json.ts';
import type { PathDisk } from '../vm/path-disk.ts';
import { pathDisks, type VmSpec } from '../vm/vm.ts';

/** The key of the list in the metadata of the runner's service. */
export const pathWritersKey = 'pathWriters';

export type PathWriter = {
  readonly host: HostId;
  readonly installation: number;
  /** The epoch of the VM's lock under which the guest runs. */
  readonly epoch: Epoch;
  /** The names of its disks at paths. */
  readonly disks: readonly string[];
  /** Those of `disks` that it writes only under an NFS 4 lock. */
  readonly locked: readonly string[];
  /** A fence agent or an admin has confirmed that its host is off. An NFS 3 server may still keep its locks. */
  readonly isOff?: true;
};

/** The writers that keep a VM from starting, and why, as a clause. */
export interface WriterObstacle {
  readonly writers: readonly PathWriter[];
  readonly text: string;
}

type Disks = Pick<VmSpec, 'disks'>;

export function readPathWriters(value: JsonValue | undefined): readonly PathWriter[] {
  return Array.isArray(value) ? (value as readonly PathWriter[]) : [];
}

export function isSameWriter(a: PathWriter, b: PathWriter): boolean {
  return a.host === b.host && a.installation === b.installation && a.epoch === b.epoch;
}

/** The disks that no other guest may open while this writer is unproven. */
export function endangeredBy(writer: PathWriter, spec: Disks): PathDisk[] {
  if (writer.isOff) return [];
  return pathDisks(spec.disks).filter((it) => !it.unfenced && writer.disks.includes(it.name));
}

/** The writers for which a start needs a proof. */
export function unproven(writers: readonly PathWriter[], spec: Disks): PathWriter[] {
  return writers.filter((writer) => endangeredBy(writer, spec).length > 0);
}

/** The endangered disks on which no NFS 4 server would refuse this writer. Only its host's end protects those. */
export function unlockedDisks(writer: PathWriter, spec: Disks): PathDisk[] {
  return endangeredBy(writer, spec).filter(({ name }) => !writer.locked.includes(name));
}

/** Why the VM cannot start while this writer is unproven, as a clause. */
export function writerText(writer: PathWriter, spec: Disks): string {
  const [unlocked] = unlockedDisks(writer, spec);
  return unlocked === undefined
    ? `the NFS server still keeps the lock of its former guest on ${writer.host}`
    : `its former guest on ${writer.host} may still write to ${unlocked.path}`;
}

/** Throws if a change takes a disk from the VM to which a former guest may still write. Another VM could get the path, and
 * would know nothing of that guest. An NFS 4 lock keeps such a VM out by itself. */
export function assertDisksMayLeave(
  writers: readonly PathWriter[],
  lock: { readonly holder: HostId | null; readonly epoch: Epoch },
  before: VmSpec,
  after: Disks,
): void {
  const staying = pathDisks(after.disks).map(({ path }) => path);
  const leaving = { disks: pathDisks(before.disks).filter(({ path }) => !staying.includes(path)) };
  const former = writers.filter(({ host, epoch }) => host !== lock.holder || epoch !== lock.epoch);
  const writer = former.find((one) => unlockedDisks(one, leaving).length > 0);
  if (writer === undefined) return;
  throw new HoldfastError('conflict', aboutVm(before.name, writerText(writer, leaving)), {
    hint: confirmOffHint([writer]),
  });
}

export function confirmOffHint([writer]: readonly PathWriter[]): Hint {
  const host = writer?.host;
  return advise`Bring ${host ?? 'its host'} back. Or switch it off, and then state that with ${action('POST /v1/hosts/:host/confirm-off', { host })}.`;
}

/** Why no proof would come by itself if the host failed, as a clause. */
export function needsAdminText({ name }: PathDisk, host: string, hasAgent: boolean): string {
  const lack = hasAgent ? `the fence agent of ${host} does not work` : `${host} has no fence agent`;
  return `its guest has no NFS 4 lock on ${name}, and ${lack}`;
}

export function fenceRemedies(vm: string, disk: string, host: string): Advice[] {
  return [
    run(`Give ${host} a fence agent that works`, 'PUT /v1/hosts/:host/fence-agent', { host }),
    run('If the disk is on NFS 4, a reboot takes its lock', 'POST /v1/vms/:vm/reboot', { vm }),
    byCommand('Or accept that late writes can damage it', `disk set ${vm}/${disk} --unfenced yes`),
  ];
}
