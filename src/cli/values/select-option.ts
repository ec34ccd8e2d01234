// `--select`, by which a command takes many VMs in place of a name.

import { type Command, InvalidArgumentError, Option } from '@commander-js/extra-typings';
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

export const dryRunOption = () =>
  new Option('--dry-run', 'with --select: show the VMs, and change nothing');

/** A subcommand that takes the name of one VM, or `--select`. */
export function selectingCommand(
  parent: Command,
  verb: string,
  placeholder: 'name' | 'vm' = 'name',
) {
  return parent
    .command(verb)
    .argument(`[${placeholder}]`, 'name or id of the VM, unless --select is given')
    .addOption(selectOption())
    .addOption(dryRunOption());
}

export interface Selection {
  readonly select: string;
  readonly isDryRun: boolean;
}

/** The name, or else the selection. */
export function targetOf(
  name: string | undefined,
  { select, dryRun }: { readonly select?: string | undefined; readonly dryRun?: true | undefined },
): string | Selection {
  assertNameOrSelection(name, select);
  if (select !== undefined) return { select, isDryRun: dryRun === true };
  if (dryRun) throw new UsageError('--dry-run needs --select.');
  return name ?? '';
}
