// Creates a VM from the definition of another. The definition becomes a request, so it passes the checks that a user's
// would, and nothing is taken over that a request cannot say, such as snapshots and schedules.

import { excludedClause } from '../../../model/backup/missing-disks.ts';
import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import type { Epoch, VmId } from '../../../model/ids.ts';
import { Control } from '../../../model/operations/control.ts';
import { builtInStorage } from '../../../model/storage/storage.ts';
import { isExcluded } from '../../../model/vm/disk-settings.ts';
import { isBridged } from '../../../model/vm/nic.ts';
import {
  cdromNames,
  cdromOf,
  type DiskSpec,
  hardDisks,
  isScratch,
  type VmSpec,
} from '../../../model/vm/vm.ts';
import type { HostContext } from '../../context/host.ts';
import { refused } from '../../refused.ts';
import type { VmRequest } from '../../requests.ts';
import type { VmContext } from '../../services/vm/context.ts';
import type { VmImport } from '../../services/vm/import.ts';
import { createVm, type Draft } from './create.ts';
import { type DeviceLayout, layoutOf } from './layout.ts';
import { keeps, type Origin } from './origins.ts';
import type { CopyOptions, CopySource, CopyStep } from './part.ts';
import { withAddresses } from './parts/cards.ts';
import { contentOf } from './parts/disks.ts';
import { parts } from './parts.ts';
export interface VmCopy extends Draft {
  readonly layout: DeviceLayout;
  /** What the copy has not got, as sentences without a full stop. */
  readonly notes: readonly string[];
  /** The last step under the lock of its creation, when its disks are filled and closed. */
  readonly beforeReady?: (epoch: Epoch) => Promise<void>;
}

/** A copy can be made with a host down, and needs only the space of its data. */
export const copyPlacement = { toleratesOutage: true, isCopy: true } as const;

export function planCopy(
  context: HostContext,
  origin: Origin,
  source: CopySource,
  options: CopyOptions,
): VmCopy {
  if (options.policy !== undefined && (options.storage ?? builtInStorage) !== builtInStorage)
    throw refused('policy', `only ${builtInStorage} has policies`);
  const step: CopyStep = { context, origin, source, options, notes: [] };
  const { request, layout } = convert(step);
  const problem = source.saved?.check(request) ?? null;
  if (problem !== null) throw invalid(source, problem);
  const fitted = parts.reduce((wanted, part) => part.fit?.(wanted, step) ?? wanted, request);
  const nics = withAddresses(fitted.nics, layout.nics, options.addresses);
  return { origin, request: { ...fitted, nics }, layout, notes: [...new Set(step.notes)] };
}

/**
 * Creates the VM as an import, which leaves nothing if it fails. `fill` writes the disks, which read as zeros, through their
 * NBD sockets; it need not flush them. It may leave out `tpm` and `efivars`, which are then initialised at the first start.
 * It must stop when `work.done` rejects, or its sockets close. `control` can cancel the copy until `fill` has resolved.
 */
export async function createCopy(
  context: VmContext,
  copy: VmCopy,
  control: Control,
  fill: Fill,
): Promise<VmId> {
  const request = { ...copy.request, ...copyPlacement, offersDegraded: false };
  const { beforeReady } = copy;
  const work = await context.imports.begin((filled) =>
    createVm(
      context,
      { ...copy, request },
      {
        fill: beforeReady
          ? (vm, epoch) => filled(vm, epoch).then(() => beforeReady(epoch))
          : filled,
      },
    ),
  );
  async function filling(): Promise<void> {
    control.onCancel(({ code, message, details }) => {
      const text = `VM ${request.name} was not created: ${message}`;
      work.abort(new HoldfastError(code, text, { details }));
    });
    control.assertWanted();
    await fill(work);
    control.commit('the disks have been copied');
  }
  filling().then(work.finish, (error: unknown) => work.abort(asHoldfastError(error)));
  await work.done;
  return work.vm;
}

export type Fill = (work: Omit<VmImport, 'finish'>) => Promise<void>;

function convert(step: CopyStep): Pick<VmCopy, 'request' | 'layout'> {
  try {
    const spec = withKeptDevices(step);
    const request = { name: step.options.name } as VmRequest;
    for (const part of parts) Object.assign(request, part.copy?.(spec, step));
    return { request, layout: layoutOf(spec) };
  } catch (cause) {
    throw invalid(step.source, 'a list or an object is malformed', cause);
  }
}

function invalid({ saved }: CopySource, problem: string, cause?: unknown): HoldfastError {
  const text = `The definition in ${saved?.place ?? 'the source'} is invalid: ${problem}`;
  return new HoldfastError('bad-request', text, {
    hint: 'A newer release may have written it.',
    cause,
  });
}

/** The source's definition with only the disks and cards that the copy gets, and a boot order to match. */
function withKeptDevices({ origin, source, options, notes }: CopyStep): VmSpec {
  const { bootOrder: order = [], ...spec } = source.spec;
  const hard = hardDisks(spec.disks);
  const hasContent = (disk: DiskSpec): boolean =>
    !isScratch(disk) && contentOf(source, disk.name) !== undefined;
  const hasFirst = hard[0] !== undefined && (isScratch(hard[0]) || hasContent(hard[0]));
  // Without its first disk, a VM boots from the next. That cannot be a scratch disk, and the built-in guest would overwrite it.
  const boot = hasFirst || spec.boot !== 'counter' ? spec.boot : 'disk';
  const firstKept = hasFirst ? 0 : hard.findIndex(hasContent);
  const all = [...hard, ...cdromNames.flatMap((drive) => cdromOf(spec, drive) ?? [])];
  const disks = all.filter(
    (disk, index) => hasContent(disk) || (isScratch(disk) && index >= firstKept),
  );
  const isFromBackup = source.saved !== undefined && origin !== 'cephRecovery';
  for (const disk of all.filter((one) => !disks.includes(one))) {
    const why =
      isFromBackup && isExcluded(disk) ? excludedClause : 'whose content was not accessible';
    notes.push(`It has no ${disk.name}, ${why}`);
  }
  const isOnNetworks = keeps(origin, 'networks');
  const isRejoined = (options.bridge ?? options.testNetwork) !== undefined;
  const nics = spec.nics?.filter((nic) => isOnNetworks || (isRejoined && isBridged(nic))) ?? [];
  const cards = isOnNetworks && nics.length > 0 ? ['net', ...nics.map(({ name }) => name)] : [];
  const bootable = ['disk', ...disks.map(({ name }) => name), ...cards];
  const bootOrder = spec.boot === 'disk' ? order.filter((one) => bootable.includes(one)) : [];
  return { ...spec, boot, disks, nics, ...(bootOrder.length > 0 && { bootOrder }) };
}
