// Checks of a VM's definition that creating and changing a VM share.

import type { HaHostView } from '../../ha/api.ts';
import { hasDrive } from '../../model/vm/drives.ts';
import { formatProblem } from '../../model/vm/image-signature.ts';
import { type Boot, type VmSpec } from '../../model/vm/vm.ts';
import type { Runner } from '../../runner/api.ts';
import type { DiskRequest } from '../requests.ts';
import { refused } from './refused.ts';

export function assertRules(
  { name, after = [], affinity }: Pick<VmSpec, 'name' | 'after' | 'affinity'>,
  hosts: readonly HaHostView[],
): void {
  const known = hosts.map(({ host }) => host as string);
  const unknown = affinity?.hosts.find((host) => !known.includes(host));
  if (unknown !== undefined) {
    throw refused(
      'affinity.hosts',
      `there is no host ${unknown}; the hosts are ${known.join(', ')}`,
    );
  }
  if (after.includes(name)) throw refused('after', `${name} cannot start after itself`);
}

export function assertBootOrder(spec: VmSpec): void {
  const { boot, bootOrder, nics = [] } = spec;
  if (bootOrder === undefined) return;
  if (boot !== 'disk') {
    const hint = 'Add `--boot disk`, which lets the firmware boot the VM.';
    throw refused('bootOrder', `the VM boots the image ${boot} directly`, hint);
  }
  if (new Set(bootOrder).size < bootOrder.length) {
    throw refused('bootOrder', 'it names a device twice');
  }
  if (bootOrder.includes('cdrom') && !hasDrive(spec, 'cdrom')) {
    throw refused(
      'bootOrder',
      'the VM has no CD-ROM',
      'Give it an ISO image with `vm create --cdrom` or `vm cdrom insert`.',
    );
  }
  if (bootOrder.includes('net') && nics.length === 0) {
    throw refused('bootOrder', 'the VM has no network card', 'Add one with `--nic`.');
  }
  const names = [...spec.disks, ...nics].map(({ name }) => name).concat(spec.drives ?? []);
  const missing = bootOrder.find((device) => /\d$/.test(device) && !names.includes(device));
  if (missing !== undefined) throw refused('bootOrder', `the VM has no ${missing}`);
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

/** Throws if `boot` names an ISO file, a boot device or a misspelled `disk`, and no boot image. */
export async function assertNotMedium(boot: Boot, runner: Runner): Promise<void> {
  if (boot === 'disk' || !/\.iso$|^(cdrom|net|disk)$/i.test(boot)) return;
  if ((await runner.bootProblem(boot)) === null) return;
  const hint = /^disk$/i.test(boot)
    ? 'Write `disk` in lower case.'
    : 'Attach an ISO with `--cdrom FILE`, and choose what boots with `--boot-order`.';
  throw refused('boot', `expected \`disk\` or the name of a boot image, found "${boot}"`, hint);
}
