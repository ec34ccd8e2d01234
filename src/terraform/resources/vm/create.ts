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
import type { Work } from '../resource.ts';
import { disksOf, hardDisksOf, requestOf } from './definition.ts';
import { isOwned } from './plan.ts';
import { patiently, start } from './power.ts';

const unfinishedTag = 'terraform:creating';

/** The names that this process is creating. */
const begun = new Set<string>();

export async function createVm({
  client,
  config,
  planned,
  note,
  diagnostics,
}: Work): Promise<void> {
  const labels = Object.keys(disksOf(config));
  const wanted = Object.values(disksOf(config));
  // The API's default, the built-in guest, writes to the first disk.
  const boot = config['boot'] ?? (wanted.every(isOwned) ? undefined : 'disk');
  const request = requestOf({ ...config, boot }, wanted);
  const { name, tags = [] } = request;
  if (begun.has(name)) throw new Error(`Another resource is creating a VM named ${name}.`);
  begun.add(name);
  try {
    const present = await client.vm(name).catch(nullFor('unknown-vm'));
    if (present !== null && !present.spec.tags?.includes(unfinishedTag)) throw exists(name, labels);
    const marked = tags.length < maxTags ? [...tags, unfinishedTag] : tags;
    const vm = await createOnce(client, { ...request, tags: marked }).catch(nullFor('name-in-use'));
    // A host that has just started may not have known the VM a moment ago.
    const isFinished = marked !== tags && !vm?.spec.tags?.includes(unfinishedTag);
    if (vm === null || isFinished) throw exists(name, labels);
    const disks = hardDisksOf(vm).map((disk, index) => [labels[index], { name: disk.name }]);
    note({ id: vm.id, disks: Object.fromEntries(disks) });
    try {
      if (planned['power'] === 'running') await start({ client, diagnostics }, vm.id);
    } finally {
      const body = { removeTags: [unfinishedTag] };
      // An error would taint the VM, and its replacement could then take over this very VM.
      await patiently(() => client.call('PATCH /v1/vms/:vm', { vm: vm.id, body })).catch(() => {
        const detail = `Remove it by hand. Until then, another state can take the VM over.`;
        diagnostics.warn(`VM ${name} still has the tag ${unfinishedTag}`, detail);
      });
    }
  } finally {
    begun.delete(name);
  }
}

async function createOnce(client: ApiClient, request: VmRequestBody): Promise<VmReply> {
  const digest = createHash('sha256').update(JSON.stringify(request)).digest('hex');
  // A key stays with its VM, which may have been renamed or moved to another project since.
  for (let attempt = 0; ; attempt += 1) {
    const key = `terraform-${digest}-${attempt}`;
    const made = await patiently(async () =>
      taskResult(client, await client.beginCreation(request, key)),
    ).catch(nullFor('idempotency-key-reused'));
    const vm = made && (await patiently(() => client.vm(made.vm)));
    if (vm?.name === request.name) return vm;
  }
}

function exists(name: string, labels: readonly string[]): HoldfastError {
  return new HoldfastError('name-in-use', `The name ${name} is in use.`, {
    hint: `Choose another name, or import that VM with the id ${name}:${labels.join(',')}.`,
  });
}
