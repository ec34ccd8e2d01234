// `--select`, by which a command takes many VMs in place of a name.

import { InvalidArgumentError, Option } from '@commander-js/extra-typings';
import type { ApiClient } from '../../api/client/client.ts';
import { asHoldfastError } from '../../model/errors.ts';
import { parseSelection, selectVms } from '../../model/vm/selection.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import { UsageError } from '../shell/failure.ts';

export function selectOption() {
  return new Option(
    '--select <words>',
    'the VMs that match all these words, such as tag:prod,host:h1,project:shop',
  ).argParser((text) => {
    try {
      parseSelection(text);
      return text;
    } catch (error) {
      const { message, hint } = asHoldfastError(error);
      throw new InvalidArgumentError(`${message}. ${hint}`);
    }
  });
}

/** For a command whose argument is optional only because of `--select`. */
export function assertNameOrSelection(name: string | undefined, select: string | undefined): void {
  if (name === undefined && select === undefined)
    throw new UsageError('Name a VM, or give --select.');
  if (name !== undefined && select !== undefined)
    throw new UsageError('The name of a VM and --select exclude each other.');
}

/** At least one VM. The words are matched here, because an older host would ignore them and answer with every VM. */
export async function selectedVms(client: ApiClient, select: string): Promise<VmReply[]> {
  return selectVms(await client.call('GET /v1/vms', { query: { catchUp: true } }), select);
}
