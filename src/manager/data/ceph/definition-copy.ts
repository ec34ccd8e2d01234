// The copy of a VM's definition in the metadata of its RBD images. Later releases must be able to read it.

import { knownNeeds } from '../../../model/feature-level.ts';
import { limits } from '../../../model/limits.ts';
import { labelRule, vmNameRule } from '../../../model/names.ts';
import { valueOr } from '../../../model/primitives/value-or.ts';
import { layeredImages, withoutSnapshots } from '../../../model/snapshots/chain.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';

const format = 1;
/** A longer copy counts as damaged. This is twice the size of the largest valid definition. */
const maxLength = 128 * 1024;

export interface DefinitionCopy {
  readonly cluster: string;
  /** The VM is powered on, and HA restarts it. */
  readonly protected: boolean;
  /** Set while the VM that owns the image is in the recycle bin. */
  readonly removed?: true;
  /** What a host must support to run the VM, copied from the VM's record. */
  readonly needs: readonly string[];
  readonly spec: VmSpec;
}

/** The copy has no snapshots. The exception is the snapshot of an unfinished revert or live restore, which tells a recovery
 * that the images are incomplete. */
export function formatCopy({ spec, ...copy }: DefinitionCopy): string {
  const isRestoring = layeredImages(spec).length > 0;
  const pending = spec.snapshots?.find(({ state }) => isRestoring || state === 'reverting');
  const kept = { ...withoutSnapshots(spec), ...(pending && { snapshots: [pending] }) };
  return JSON.stringify({ format, ...copy, spec: kept });
}

/** Returns why the text cannot be used, or a copy whose `spec` has a valid name and a list of objects as disks. The rest
 * of `spec` is unchecked. */
export function parseCopy(text: string): DefinitionCopy | string {
  const damaged = 'its VM definition is damaged';
  if (text.length > maxLength) return damaged;
  const copy = valueOr((): DefinitionCopy & { format: unknown } => ({ ...JSON.parse(text) }), null);
  if (copy === null) return damaged;
  const { cluster, needs, spec } = copy;
  const isNewer =
    (typeof copy.format === 'number' && copy.format > format) ||
    (Array.isArray(needs) && needs.some((need) => !knownNeeds.includes(need)));
  if (isNewer) return 'its VM definition needs a newer release of Holdfast';
  const isValid =
    copy.format === format &&
    Array.isArray(needs) &&
    typeof copy.protected === 'boolean' &&
    typeof cluster === 'string' &&
    labelRule.allows(cluster) &&
    typeof spec?.name === 'string' &&
    vmNameRule.allows(spec.name) &&
    Array.isArray(spec.disks) &&
    spec.disks.length <= limits.maxDisks + 4 &&
    spec.disks.every(
      (disk) =>
        typeof disk?.name === 'string' && /^(disk\d\d?|efivars|tpm|cdrom2?)$/.test(disk.name),
    );
  return isValid ? copy : damaged;
}
