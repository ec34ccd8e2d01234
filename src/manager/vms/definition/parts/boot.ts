// What a VM boots from.

import { advise, option } from '../../../../model/facts/action.ts';
import { getsSystem, withoutTestGuest } from '../../../../model/vm/default-boot.ts';
import { hasDrive } from '../../../../model/vm/drives.ts';
import { assertMayBoot } from '../../../../model/vm/settings/removal-lock.ts';
import { type Boot, type VmSpec } from '../../../../model/vm/vm.ts';
import type { Runner } from '../../../../runner/api.ts';
import { refused } from '../../../refused.ts';
import type { VmContext } from '../../../services/vm/context.ts';
import { assertFirmware } from '../firmware-objects.ts';
import type { Part } from '../part.ts';

export const bootPart: Part = {
  async create(spec, _request, { context }) {
    await assertNotMedium(spec.boot, context.runner);
    return spec;
  },
  change(spec, change, { before = spec }) {
    const { boot = getsSystem(before, change) ? withoutTestGuest(spec.boot) : spec.boot } = change;
    assertMayBoot(before, boot);
    return { ...spec, boot };
  },
  check(spec, { touches }) {
    assertFirmware(spec, spec.boot);
    if (touches('bootOrder')) assertBootOrder(spec);
    // A VM that was given a boot image keeps its order, for when it boots from its disks again.
    else if (touches('nics', 'addNics')) assertBootOrder({ ...spec, boot: 'disk' });
  },
  copy: ({ boot }) => ({ boot }),
};

export function assertBootOrder(spec: VmSpec): void {
  const { boot, bootOrder, nics = [] } = spec;
  if (bootOrder === undefined) return;
  if (boot !== 'disk') {
    const hint = advise`Add ${option('boot', '`--boot disk`')}, which lets the firmware boot the VM.`;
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
    throw refused(
      'bootOrder',
      'the VM has no network card',
      advise`Add one with ${option('nics', '`--nic`')}.`,
    );
  }
  const names = [...spec.disks, ...nics].map(({ name }) => name).concat(spec.drives ?? []);
  const missing = bootOrder.find((device) => /\d$/.test(device) && !names.includes(device));
  if (missing !== undefined) throw refused('bootOrder', `the VM has no ${missing}`);
}

/** Throws if `boot` names an ISO file, a boot device or a misspelled `disk`, and no boot image. */
async function assertNotMedium(boot: Boot, runner: Runner): Promise<void> {
  if (boot === 'disk' || !/\.iso$|^(cdrom|net|disk)$/i.test(boot)) return;
  if ((await runner.bootProblem(boot)) === null) return;
  const hint = /^disk$/i.test(boot)
    ? 'Write `disk` in lower case.'
    : advise`Attach an ISO with ${option('cdrom', '`--cdrom FILE`')}, and choose what boots with ${option('bootOrder', '`--boot-order`')}.`;
  throw refused('boot', `expected \`disk\` or the name of a boot image, found "${boot}"`, hint);
}

/** Otherwise a typo would be noticed only at the VM's next start. */
export async function assertBootable(context: VmContext, boot: string): Promise<void> {
  const { runner } = context;
  await assertNotMedium(boot, runner);
  const problem = await runner.bootProblem(boot);
  if (problem !== null) throw refused('boot', problem);
}
