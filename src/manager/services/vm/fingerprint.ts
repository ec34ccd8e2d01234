// The fingerprint of what a request would discard. A request that carries one is carried out only while it is still true,
// so a user's yes covers nothing that the question did not name.

import { HoldfastError } from '../../../model/errors.ts';
import { savedMemoryOf } from '../../../model/snapshots/saved-memory.ts';
import { digestOf } from '../../../model/vm/entity-tag.ts';
import { hardDisks } from '../../../model/vm/vm.ts';
import type { DiscardRequest } from '../../../schema/vm/recycle-bin.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { dataIdOf } from '../../disk-named.ts';
import type { VmContext } from './context.ts';

type Context = Pick<VmContext, 'storage' | 'views'>;

/** The fingerprint of what the user has agreed to discard. Without one, nothing is compared. */
export interface Agreed {
  readonly fingerprint?: string | null | undefined;
}

export interface Discard extends Pick<DiscardRequest, 'change'> {
  readonly of?: string;
  readonly purge?: boolean | undefined;
  readonly keep?: { readonly keepMs: number } | undefined;
}

export function fingerprintOf(context: Context, view: VmView, discard: Discard): string {
  return digestOf([view.vm, discard.keep?.keepMs ?? null, ...atStake(context, view, discard)]);
}

export function assertAgreed(
  context: Context,
  view: VmView,
  discard: Discard,
  { fingerprint }: Agreed,
): void {
  if (fingerprint && fingerprint !== fingerprintOf(context, view, discard)) throw outdatedAnswer();
}

export function outdatedAnswer(): HoldfastError {
  const text = 'What the request would discard has changed while the question was open';
  return new HoldfastError('precondition-failed', text, {
    hint: 'Nothing was changed. Run it again.',
  });
}

/** The ids of all that the request could discard, since a name may pass to another disk or snapshot. */
function atStake(context: Context, view: VmView, { change, of, purge }: Discard) {
  const { disks, snapshots = [] } = view.spec;
  const items = purge ? context.storage.bin.disks().filter((it) => it.view.vm === view.vm) : [];
  const itemIds = items.map(({ item }) => item.mark.id);
  if (change === 'remove-snapshot')
    return [snapshots.find(({ name }) => name === of)?.id, ...itemIds];
  const named =
    change === 'remove-disk' ? disks.filter(({ name }) => name === of) : hardDisks(disks);
  const isReplaced = change === 'revert' || change === 'restore';
  return [
    ...named.map((disk) => dataIdOf(context, view, disk)),
    ...snapshots.flatMap(({ id, state }) => (state === 'removing' ? [] : id)),
    ...itemIds,
    change === 'revert' && context.views.running(view) !== null,
    isReplaced && Boolean(savedMemoryOf(view.spec)),
  ];
}
