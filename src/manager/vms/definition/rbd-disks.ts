// The part of a new VM's definition that needs Ceph: the default storage, the names of new images, and the size of
// adopted ones.

import { asHoldfastError, HoldfastError, isError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { vmSubject } from '../../../model/facts/subject.ts';
import type { VmId } from '../../../model/ids.ts';
import { isImageOf } from '../../../model/storage/backing.ts';
import { isNotProbed, problemText } from '../../../model/storage-problem.ts';
import { imageNameOf, type RbdDisk } from '../../../model/vm/rbd-disk.ts';
import { isRbdDisk, rbdDisks, type VmSpec } from '../../../model/vm/vm.ts';
import { assertAdoptable } from '../../../runner/ceph/image-ownership.ts';
import type { CephPools } from '../../../runner/ceph-pools.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { refused } from '../../refused.ts';
import type { DiskRequest, VmRequest } from '../../requests.ts';
import { type Owner } from '../../services/identity/identity.ts';
import { assertNoItems, itemsWithImage } from '../../services/vm/bin-items.ts';
import { type VmContext } from '../../services/vm/context.ts';

/** Settings that only the built-in store has choose it, whatever the default is. */
export function withDefaultStorage(request: VmRequest, storage: string | null): VmRequest {
  if (storage === null) return request;
  const isStoreAsked = (request.policy ?? request.hosts) !== undefined;
  const disks = request.disks.map((disk, index): DiskRequest => {
    if ((disk.storage ?? disk.path) !== undefined) return disk;
    const pin = request.objectHosts?.[`disk${index}`];
    const isObject =
      isStoreAsked ||
      (disk.policy ?? pin) !== undefined ||
      disk.required === false ||
      disk.scratch === true;
    return isObject && disk.image === undefined ? disk : { ...disk, storage };
  });
  return { ...request, disks };
}

/** Completes the RBD disks that `toSpec` has left open, or refuses them. */
export async function withImages(
  spec: VmSpec,
  vm: VmId,
  cephPools: CephPools,
  others: () => readonly VmView[],
): Promise<VmSpec> {
  assertImagesFree(spec, others);
  const disks = spec.disks.map(async (disk, index) => {
    if (!isRbdDisk(disk)) return disk;
    if (disk.storage === '') throw refused(`disks[${index}].storage`, 'an image needs its storage');
    if (disk.adopted === true) return await adopted(disk, `disks[${index}].image`, cephPools);
    await assertUsable(disk.storage, cephPools);
    return { ...disk, image: imageNameOf(vm, disk.name) };
  });
  return { ...spec, disks: await Promise.all(disks) };
}

/** Throws if an item of the recycle bin has an adopted image, or the image's metadata names another VM, of this cluster or of
 * another. */
export async function assertUnowned(spec: VmSpec, vm: VmId, context: VmContext): Promise<void> {
  for (const disk of rbdDisks(spec.disks).filter(({ adopted }) => adopted === true)) {
    const items = itemsWithImage(context.storage, (one) => isImageOf(one, disk));
    assertNoItems(context, items, `Cannot adopt image ${disk.image}`);
    await assertAdoptable(context.runner.cephPools.provider(disk.storage), disk.image, vm);
  }
}

async function adopted(disk: RbdDisk, key: string, cephPools: CephPools): Promise<RbdDisk> {
  const { storage, image } = disk;
  const provider = cephPools.provider(storage);
  const { sizeBytes } = await provider.describe(image).catch((error: unknown) => {
    if (!isError(error, 'unknown-object')) throw asHoldfastError(error);
    throw refused(key, `storage ${storage} has no image ${image}`);
  });
  const clients = await provider.clients(image);
  if (clients.length === 0) return { ...disk, sizeBytes };
  const text = `Image ${image} of storage ${storage} is in use by ${clients.join(', ')}`;
  const hint = 'Stop its user first. Ceph lists a client that was killed for 30 s more.';
  throw new HoldfastError('conflict', text, { hint });
}

/** Refuses before anything is written, so that no half-made VM waits for Ceph. A host without QEMU's driver can still
 * create images. */
async function assertUsable(storage: string, cephPools: CephPools): Promise<void> {
  cephPools.access(storage); // throws if there is none
  const problemNow = () => cephPools.problemOf({ [storage]: [''] })?.problem;
  if (problemNow() !== undefined) await cephPools.refresh([storage]);
  const problem = problemNow();
  if (problem === undefined || isNotProbed(problem) || problem.kind === 'missing-package') return;
  const text = `Storage ${storage} cannot be used now: ${problemText(problem)}`;
  throw new HoldfastError(problem.kind === 'full' ? 'disk-full' : 'storage-unavailable', text, {
    hint: advise`Run ${action('GET /v1/storages/:storage', { storage })} to see what each host finds.`,
  });
}

/** This catches mistakes and guarantees nothing: the directory may lag, and two storages may name one pool. */
export function assertImagesFree(spec: VmSpec, others: () => readonly VmView[]): void {
  const disks = rbdDisks(spec.disks).filter((disk) => disk.adopted === true);
  if (disks.length === 0) return;
  const keyOf = ({ storage, image }: RbdDisk) => `${storage}/${image}`;
  const users = new Map<string, Owner>(
    others().flatMap((vm) =>
      vm.spec.disks
        .filter(isRbdDisk)
        .map((it) => [keyOf(it), { text: `VM ${vm.name}`, subjects: [vmSubject(vm)] }]),
    ),
  );
  for (const disk of disks) {
    const user = users.get(keyOf(disk));
    if (user !== undefined) {
      const text = `${disk.name} of VM ${spec.name}: image ${disk.image} is already used by ${user.text}`;
      throw new HoldfastError('name-in-use', text, { subjects: user.subjects });
    }
    users.set(keyOf(disk), { text: `its ${disk.name}`, subjects: [] });
  }
}
