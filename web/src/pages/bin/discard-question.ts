// The question before a removal, a revert or a restore. The cluster checks the request first, and says what the recycle bin
// would keep.

import { stayText } from '../../../../src/model/storage/bin-text.ts';
import { isPurgeNeeded } from '../../../../src/model/storage/recycle-bin.ts';
import { sentence } from '../../../../src/model/text/sentence.ts';
import type { DiscardRequest } from '../../../../src/schema/vm/recycle-bin.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { asApiError, call } from '../../api/client.ts';
import { confirm } from '../../components/dialog.tsx';
import { toastError } from '../../components/toast.tsx';

type Purge = { readonly purge?: true };

interface Discard {
  readonly vm: string;
  readonly change: DiscardRequest['change'];
  readonly of?: string;
  /** Without a question mark. */
  readonly title: string;
  readonly action: string;
  readonly typeToConfirm?: string;
  /** In place of `typeToConfirm`, if nothing is kept. */
  readonly typeIfFinal?: string;
  /** `stay` is such as "stays in the recycle bin for 7 days", or null if nothing is kept. `vm` is as it was checked. */
  body(stay: string | null, vm: VmReply): string;
  /** Resolves when the request has begun, and passes a later failure to `onError`. */
  run(
    how: Purge & { readonly fingerprint: string },
    onError: (error: unknown) => void,
    vm: VmReply,
  ): Promise<unknown>;
}

function rethrow(error: unknown): never {
  throw error;
}

const changedText = 'Nothing was done, because the VM or the recycle bin has just changed. ';

/** Offers to repeat a request with `purge`, after the refusal that asks for that. */
export function askToPurge(
  title: string,
  refusal: unknown,
  run: () => Promise<unknown>,
  effect = 'This cannot be undone.',
  news = '',
): void {
  confirm({
    title: `${title} for good?`,
    body: `${news}${sentence(asApiError(refusal).message)} If you go ahead, that data is deleted. ${effect}`,
    action: 'Delete for good',
    typeToConfirm: 'purge',
    run,
  });
}

/** Rejects without a question if the request would be refused. If it needs `purge`, the question says that it is final. An
 * answer counts only while the request would discard what the question was about; otherwise the user is asked again. */
export async function askToDiscard(asked: Discard, news = ''): Promise<void> {
  const { vm, change, of, title, action } = asked;
  const askAgainOr = (otherwise: (error: unknown) => void) => async (error: unknown) =>
    asApiError(error).code === 'precondition-failed'
      ? askToDiscard(asked, changedText)
      : otherwise(error);

  async function prepare(purge: Purge, onError: (error: unknown) => void) {
    const forecast = await call('GET /v1/vms/:vm/check', { vm, query: { change, of, ...purge } });
    const present = await call('GET /v1/vms/:vm', { vm });
    const how = { ...purge, fingerprint: forecast.fingerprint };
    const onLaterError = (error: unknown) => void askAgainOr(onError)(error).catch(toastError);
    const run = () => asked.run(how, onLaterError, present).catch(askAgainOr(rethrow));
    const word = asked.typeToConfirm ?? (forecast.keepMs === null ? asked.typeIfFinal : undefined);
    return { body: asked.body(stayText(forecast), present), word, run };
  }

  async function offerPurge(error: unknown): Promise<void> {
    if (!isPurgeNeeded(error)) throw error;
    const { body, run } = await prepare({ purge: true }, toastError);
    // The refusal names only its first reason.
    const isWhole = change === 'remove' || change === 'remove-share';
    const items = isWhole ? '' : ' Items of the recycle bin that are in the way are purged.';
    askToPurge(title, error, run, body + items, news);
  }

  await prepare({}, (error) => void offerPurge(error).catch(toastError)).then(
    ({ body, word, run }) =>
      confirm({
        title: `${title}?`,
        body: news + body,
        action,
        ...(word !== undefined && { typeToConfirm: word }),
        run: () => run().catch(offerPurge),
      }),
    offerPurge,
  );
}
