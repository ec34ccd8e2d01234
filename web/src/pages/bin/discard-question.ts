// The question before a removal, a revert or a restore. The cluster checks the request first, and says what the recycle bin
// would keep.

import { stayText } from '../../../../src/model/storage/bin-text.ts';
import { isPurgeNeeded } from '../../../../src/model/storage/recycle-bin.ts';
import { sentence } from '../../../../src/model/text/sentence.ts';
import type { DiscardRequest } from '../../../../src/schema/vm/recycle-bin.ts';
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
  /** `stay` is such as "stays in the recycle bin for 7 days", or null if nothing is kept. */
  body(stay: string | null): string;
  /** Resolves when the request has begun, and passes a later failure to `onError`. */
  run(purge: Purge, onError: (error: unknown) => void): Promise<unknown>;
}

/** Offers to repeat a request with `purge`, after the refusal that asks for that. */
export function askToPurge(
  title: string,
  refusal: unknown,
  run: () => Promise<unknown>,
  effect = 'This cannot be undone.',
): void {
  confirm({
    title: `${title} for good?`,
    body: `${sentence(asApiError(refusal).message)} If you go ahead, that data is deleted. ${effect}`,
    action: 'Delete for good',
    typeToConfirm: 'purge',
    run,
  });
}

/** Rejects without a question if the request would be refused. If it needs `purge`, the question says that it is final. */
export async function askToDiscard(asked: Discard): Promise<void> {
  const { vm, change, of, title, action, typeToConfirm } = asked;
  const check = (purge: Purge) =>
    call('GET /v1/vms/:vm/check', { vm, query: { change, of, ...purge } }).then(stayText);

  async function offerPurge(error: unknown): Promise<void> {
    if (!isPurgeNeeded(error)) throw error;
    await check({ purge: true });
    askToPurge(title, error, () => asked.run({ purge: true }, toastError), asked.body(null));
  }

  function ask(promised: string | null, news = ''): void {
    async function run(): Promise<unknown> {
      // The bin may have been turned off while the question was open.
      const stay = await check({});
      if (stay !== promised) return ask(stay, 'The setting of the recycle bin has just changed. ');
      return asked.run({}, (error) => void offerPurge(error).catch(toastError));
    }
    confirm({
      title: `${title}?`,
      body: news + asked.body(promised),
      action,
      ...(typeToConfirm !== undefined && { typeToConfirm }),
      run: () => run().catch(offerPurge),
    });
  }

  await check({}).then(ask, offerPurge);
}
