// Creates a VM so that an interrupted apply can be repeated.
//
// The Idempotency-Key is derived from the request, because nothing else survives an interruption. So the repetition gets
// the VM of the first attempt. That must not happen to a VM that some state owns already, as in a second workspace or
// with `create_before_destroy`. So a VM has a tag until its creation is complete, and only such a VM is taken over.

import { createHash } from 'node:crypto';
import type { ApiClient } from '../../../api/client/client.ts';
import { taskResult } from '../../../api/client/tasks.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { maxTags } from '../../../model/vm/machine-settings.ts';
import type { VmReply } from '../../../schema/vm/vm.ts';
import type { VmRequestBody } from '../../../schema/vm/vm-request.ts';
import { nullFor } from '../../diagnostics.ts';
import type { Values } from '../../schema/values.ts';
import type { Work } from '../resource.ts';
import { createClone } from './clone.ts';
import { creationOf } from './definition.ts';
import { disksOf, diskText, hardDisksOf } from './disks.ts';
import { patiently, start } from './power.ts';

const unfinishedTag = 'terraform:creating';

/** The names that this process is creating. */
const begun = new Set<string>();

export const isUnfinished = ({ spec }: VmReply): boolean =>
  spec.tags?.includes(unfinishedTag) === true;

const digestOf = (request: unknown): string =>
  createHash('sha256').update(JSON.stringify(request)).digest('hex');

export async function createVm(work: Work): Promise<void> {
  const { client, config, planned, note, diagnostics } = work;
  const name = String(config['name']);
  if (begun.has(name)) throw new Error(`Another resource is creating a VM named ${name}.`);
  begun.add(name);
  try {
    const present = await client.vm(name).catch(nullFor('unknown-vm'));
    if (present !== null && !isUnfinished(present)) throw exists(present, config);
    // A clone has no Idempotency-Key, so a second tag says which configuration it was made for.
    const marks = [unfinishedTag, `${unfinishedTag}=${digestOf(config).slice(0, 16)}`];
    const isClone = config['clone'] !== undefined;
    if (isClone && present && !marks.every((tag) => present.spec.tags?.includes(tag))) {
      throw exists(present, config);
    }
    const id = await (isClone ? createClone(work, marks, present) : createPlain(work));
    note({ id });
    try {
      if (planned['power'] === 'running') await start(work, id);
    } finally {
      const body = { removeTags: marks };
      // An error would taint the VM, and its replacement could then take over this very VM.
      await patiently(() => client.call('PATCH /v1/vms/:vm', { vm: id, body })).catch(() => {
        const detail = `Remove it by hand. Until then, another state can take the VM over.`;
        diagnostics.warn(`VM ${name} still has the tag ${unfinishedTag}`, detail);
      });
    }
  } finally {
    begun.delete(name);
  }
}

async function createPlain(work: Work): Promise<string> {
  const { client, config, note } = work;
  const request = creationOf(config);
  const { tags = [] } = request;
  const marked = tags.length < maxTags ? [...tags, unfinishedTag] : tags;
  const vm = await createOnce(client, { ...request, tags: marked }, (text) =>
    work.diagnostics.warn(`Created VM ${request.name}`, text),
  );
  // A host that has just started may not have known the VM a moment ago.
  if (marked !== tags && !isUnfinished(vm)) throw exists(vm, config);
  const labels = Object.keys(disksOf(config));
  const disks = hardDisksOf(vm).map((disk, index) => [labels[index], { name: disk.name }]);
  note({ disks: Object.fromEntries(disks) });
  return vm.id;
}

async function createOnce(
  client: ApiClient,
  request: VmRequestBody,
  onWarning: (text: string) => void,
): Promise<VmReply> {
  const digest = digestOf(request);
  // A key stays with its VM, which may have been renamed or moved to another project since.
  for (let attempt = 0; ; attempt += 1) {
    const key = `terraform-${digest}-${attempt}`;
    const made = await patiently(async () =>
      taskResult(client, await client.beginCreation(request, key), onWarning),
    ).catch(nullFor('idempotency-key-reused'));
    const vm = made && (await patiently(() => client.vm(made.vm)));
    if (vm?.name === request.name) return vm;
  }
}

/** Never guesses which disk a block means: the order of the blocks need not be that of the disks. */
export function exists(vm: VmReply, config: Values): HoldfastError {
  const [disks, labels] = [hardDisksOf(vm), Object.keys(disksOf(config))];
  const list = disks.map(({ name }) => `LABEL=${name}`).join(',');
  const isPlain = disks.every(({ label }) => label !== undefined);
  const id =
    disks.length === 1 && labels.length === 1 && !isPlain
      ? `${vm.name}:${labels[0]}`
      : isPlain
        ? vm.name
        : `${vm.name}:${list}, where each LABEL is that of the block for ${disks.map(diskText).join(', ')}`;
  return new HoldfastError('name-in-use', `The name ${vm.name} is in use.`, {
    hint: `Choose another name, or import that VM with the id ${id}. If the state has an earlier one, run \`tofu state rm\` first.`,
  });
}
