// Brings a VM back from the recycle bin. Its name, addresses and quota were free meanwhile, so it is checked like a new VM.

import { HoldfastError, isError, reworded, withHint } from '../../../model/errors.ts';
import { advise, option } from '../../../model/facts/action.ts';
import { vmSubject } from '../../../model/facts/subject.ts';
import { privateBridgesOf } from '../../../model/network/private-networks.ts';
import { originOf } from '../../../model/standby/standby.ts';
import { rbdDisks, type VmSpec } from '../../../model/vm/vm.ts';
import { assertAdoptable } from '../../../runner/ceph/image-ownership.ts';
import type { BinRestored, BinRestoreRequest } from '../../../schema/vm/recycle-bin.ts';
import type { BinnedVm, VmView } from '../../../storage/api/storage.ts';
import { untilOffered } from '../../network/cards/private-cards.ts';
import { usedGroups, withGroupCopies } from '../../network/firewall/group-copies.ts';
import { IdentityInUse, ownedBy } from '../../services/identity/identity.ts';
import { projectOf } from '../../services/vm/bin-items.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { assertFitsOtherRules } from '../definition/contradictions.ts';
import { assertPoolsExist } from '../definition/parts/devices.ts';

export async function restoreVm(
  context: ManagerContext,
  binned: BinnedVm,
  request: BinRestoreRequest,
): Promise<BinRestored> {
  const { storage, settings, identities, projectLimits, emit } = context;
  const { view, mark } = binned;
  const { vm } = view;
  const { name = view.name } = request;
  const hasProject = projectOf(context, binned) !== null;
  // Its copies of firewall groups have not followed their edits in the bin.
  const edit = ({ project, ...rest }: VmSpec): VmSpec =>
    withGroupCopies(
      {
        ...rest,
        name,
        ...(hasProject && project !== undefined && { project }),
      },
      settings,
    );
  const spec = edit(view.spec);
  assertNameFree(context, name);
  assertNoSuccessor(context, view);
  assertPoolsExist(context, spec);
  projectLimits.assertCards(spec);
  await assertFitsOtherRules(context, { ...spec, vm });
  await assertImagesLeft(context, view);
  const claim = { vm, name, values: [...ownedBy(view).keys()] };
  await identities
    .holding(claim, () => storage.bin.restore(vm, mark.epoch, edit))
    .catch((error: unknown) => {
      if (!(error instanceof IdentityInUse)) throw error;
      throw withHint(
        error,
        `Change or remove that VM first. ${view.name} stays in the recycle bin.`,
      );
    });
  const as = name === view.name ? '' : ` as ${name}`;
  emit('bin.restored', `Restored VM ${view.name} from the recycle bin${as}`, { vm, name });
  const orphaned = privateBridgesOf(spec).filter((it) => !settings.get('privateNetwork', it));
  if (orphaned.length > 0) await untilOffered(context, orphaned);
  const hasLostGroup = usedGroups(spec).some((id) => !settings.get('firewallGroup', id));
  const notes = [
    view.spec.project !== spec.project &&
      `It is in no project, because ${view.spec.project} was removed`,
    orphaned.length > 0 &&
      'One of its private networks was removed, and is now an orphaned network',
    hasLostGroup && 'One of its firewall groups was removed, so it keeps its own copy of the rules',
  ];
  return { kind: 'vm', vm, name, notes: notes.filter((note) => note !== false) };
}

/** The store checks this too, but cannot suggest another name. */
function assertNameFree({ storage }: ManagerContext, name: string): void {
  const [other] = storage.vmsNamed(name);
  if (other === undefined) return;
  throw new HoldfastError('name-in-use', `There is a VM named ${other.name} already`, {
    hint: advise`Restore it under another name, with ${option('name', '--name')}.`,
    subjects: [vmSubject(other)],
  });
}

/** Two VMs of one lineage would both write its backups. The log of handovers covers a successor in another cluster. */
function assertNoSuccessor({ storage }: ManagerContext, { vm, name, spec }: VmView): void {
  const origin = originOf(vm, spec);
  const other = storage.vms().find((one) => originOf(one.vm, one.spec) === origin);
  if (other === undefined) return;
  const text = `VM ${other.name} was made from the backups of ${name}, and has taken its place`;
  throw new HoldfastError('conflict', text, {
    hint: 'Remove that VM first. It then stays in the recycle bin.',
    subjects: [vmSubject(other)],
  });
}

/** Somebody may have deleted an image with Ceph's tools, or another cluster may have taken it over. */
async function assertImagesLeft({ runner }: ManagerContext, { vm, name, spec }: VmView) {
  for (const { name: disk, storage, image } of rbdDisks(spec.disks)) {
    const provider = runner.cephPools.provider(storage);
    await assertAdoptable(provider, image, vm).catch((error: unknown) => {
      const lead = `VM ${name} cannot come back without its ${disk}`;
      if (!isError(error, 'unknown-object')) throw reworded(error, (why) => `${lead}: ${why}`);
      throw new HoldfastError('conflict', `${lead}: storage ${storage} has no image ${image}`);
    });
  }
}
