// `holdfast_vm`.

import { HoldfastError } from '../../../model/errors.ts';
import type { VmDetailReply } from '../../../schema/vm/vm.ts';
import { nullFor } from '../../diagnostics.ts';
import { snakeCase } from '../../schema/attributes.ts';
import { assertLabels, type Values } from '../../schema/values.ts';
import type { Context, Resource } from '../resource.ts';
import { vmAttributes } from './attributes.ts';
import { createVm } from './create.ts';
import { hardDisksOf, valuesOf } from './definition.ts';
import { planVm, planVmRemoval, vmProblems } from './plan.ts';
import { removeVm } from './power.ts';
import { changeVm } from './update.ts';

export const vmResource: Resource = {
  noun: 'VM',
  meaning: 'A VM. No change replaces it. Where it runs is not part of it: see `holdfast_vms`.',
  attributes: vmAttributes,
  importSyntax: 'NAME[:LABEL,...]',
  exactKeys: ['power'],
  problems: vmProblems,
  plan: planVm,
  planRemoval: planVmRemoval,
  observe,
  adopt,
  create: createVm,
  update: changeVm,
  remove: removeVm,
};

async function observe(context: Context, known: Values): Promise<Values | null> {
  const vm = await context.client.vm(String(known['id'])).catch(nullFor('unknown-vm'));
  if (vm === null) return null;
  // Without a quorum for its record, the host may have an old definition.
  if (vm.objects.some(({ kind, accessible }) => kind === 'namespace' && !accessible.accessible)) {
    throw new HoldfastError('inaccessible', 'The host that answers cannot reach its record');
  }
  warnOfPending(context, vm);
  return valuesOf(vm, known);
}

function warnOfPending({ diagnostics }: Context, { name, pending }: VmDetailReply): void {
  if (pending.length === 0) return;
  const keys = pending.map(({ field }) => snakeCase(field.replace(/Revision$/, '')));
  diagnostics.warn(
    `VM ${name} has changes that wait for its next start`,
    `Pending: ${keys.join(', ')}. To apply them now: \`holdfast vm reboot ${name}\`.`,
  );
}

/** The labels are for the disks in their order. Without them, a disk's label is its name. */
async function adopt({ client }: Context, importId: string): Promise<Values> {
  const [name = '', list] = importId.split(/:(.*)/);
  const vm = await client.vm(name);
  const names = hardDisksOf(vm).map((disk) => disk.name);
  const labels = list?.split(',') ?? names;
  assertLabels(labels);
  if (labels.length !== names.length) {
    throw new Error(`Expected a label for each of ${names.join(', ')}, found "${list}".`);
  }
  const disks = Object.fromEntries(labels.map((label, index) => [label, { name: names[index] }]));
  return valuesOf(vm, { disks });
}
