// `holdfast_storage`: a Ceph pool as a storage. The cluster never shows the key again, so a change of it elsewhere is no
// drift. Nor are the monitors' addresses, which belong to Ceph.

import { HoldfastError } from '../../model/errors.ts';
import { oldKeyTexts } from '../../model/storage/old-keys.ts';
import { isPurgeNeeded } from '../../model/storage/recycle-bin.ts';
import { builtInStorage } from '../../model/storage/storage.ts';
import { namesText } from '../../model/text/names-text.ts';
import { printable } from '../../model/text/printable.ts';
import {
  type StorageChangeBody,
  type StorageReply,
  type StorageRequestBody,
  StorageRequestSchema,
  type StorageSavedReply,
} from '../../schema/storage/ceph.ts';
import { nullFor } from '../diagnostics.ts';
import { adjusted, routeAttributes, textAttribute } from '../schema/attributes.ts';
import type { Values } from '../schema/values.ts';
import {
  type Context,
  changedKeys,
  leftAlone,
  type Resource,
  removalHint,
  requestCheck,
  type Work,
} from './resource.ts';

const requestAttributes = routeAttributes('POST /v1/storages', 'body');
const changeableKeys = Object.keys(routeAttributes('PATCH /v1/storages/:storage', 'body'));
const fixedKeys = Object.keys(requestAttributes).filter((key) => !changeableKeys.includes(key));
const requestProblems = requestCheck(StorageRequestSchema);

async function find({ client }: Context, name: unknown): Promise<StorageReply | null> {
  const storage = String(name);
  if (storage === builtInStorage) return null;
  return client.call('GET /v1/storages/:storage', { storage }).catch(nullFor('unknown-storage'));
}

async function observe(context: Context, known: Values): Promise<Values | null> {
  const found = await find(context, known['id']);
  if (found === null) return null;
  return {
    ...found,
    id: found.name,
    conf: found.conf?.replace(/^mon_host\b.*\n?/m, ''),
    purgeOnDestroy: known['purgeOnDestroy'],
    isDefault: known['isDefault'] === undefined ? undefined : found.isDefault,
  };
}

async function assertUnused(context: Context, { id }: Values, hint: string): Promise<void> {
  const vms = (await find(context, id))?.vms ?? [];
  if (vms.length === 0) return;
  const text = `Storage ${String(id)} has disks of VM ${namesText(vms)}, so it cannot be removed`;
  throw new HoldfastError('conflict', text, { hint });
}

function report({ diagnostics }: Context, saved: StorageSavedReply): void {
  const warn = (summary: string, lines: readonly string[]) =>
    lines.length > 0 && diagnostics.warn(summary, lines.map(printable).join('\n'));
  const failed = saved.hosts.filter(({ state }) => state !== 'ok');
  warn(
    `Some hosts cannot use storage ${saved.name}`,
    failed.map(({ host, problem }) => `${host}: ${problem}`),
  );
  warn(`Storage ${saved.name} ignores these options of ceph.conf`, saved.ignoredOptions);
  warn('Migrate or restart these VMs before you remove the old Ceph key', oldKeyTexts(saved));
}

async function setDefault(context: Context, name: string, isDefault: unknown): Promise<void> {
  if (typeof isDefault !== 'boolean' || (await find(context, name))?.isDefault === isDefault)
    return;
  const storage = isDefault ? name : builtInStorage;
  await context.client.call('POST /v1/storages/:storage/default', { storage });
}

async function create(work: Work): Promise<void> {
  const { isDefault, purgeOnDestroy: _, ...body } = work.config;
  const saved = await work.client.call('POST /v1/storages', { body: body as StorageRequestBody });
  work.note({ id: saved.name });
  report(work, saved);
  await setDefault(work, saved.name, isDefault);
}

async function update(work: Work, prior: Values): Promise<void> {
  const { client, planned } = work;
  const storage = String(prior['id']);
  const changes = (...keys: string[]) => changedKeys(prior, planned, keys).length > 0;
  const { conf, user, key, force } = planned;
  const change = { ...(changes('conf') && { conf }), ...(changes('user', 'key') && { user, key }) };
  if (Object.keys(change).length > 0) {
    const body = { ...change, force } as StorageChangeBody;
    report(work, await client.call('PATCH /v1/storages/:storage', { storage, body }));
  }
  await setDefault(work, storage, planned['isDefault']);
}

export const storageResource: Resource = {
  type: 'holdfast_storage',
  noun: 'storage',
  meaning:
    'A Ceph pool for the disks of VMs. Give its `name` to them as `storage`. A new `name`, `pool` or `namespace` replaces the storage, so move those disks first. Destroying it deletes nothing in Ceph, and fails while the recycle bin has images there, unless you set `purge_on_destroy`.',
  attributes: {
    id: textAttribute('reported', 'Name of the storage.'),
    ...adjusted(requestAttributes, { key: { isSensitive: true } }),
    isDefault: {
      shape: { kind: 'bool' },
      use: 'optional',
      meaning: `Whether new disks that name no storage are created here. ${leftAlone}`,
    },
    purgeOnDestroy: {
      shape: { kind: 'bool' },
      use: 'optional',
      meaning:
        'Whether destroying the storage purges the items of the recycle bin that have images there.',
    },
    fsid: textAttribute('reported', 'Id of the Ceph cluster.'),
  },
  importSyntax: 'NAME',
  problems: ({ isDefault: _, purgeOnDestroy: __, ...request }) => requestProblems(request),
  replacedBy: (prior, planned) => changedKeys(prior, planned, fixedKeys),
  async check(context, _change, replaced) {
    const hint =
      'Add the new pool or namespace as another resource with another name, and move the disks to it. Then remove this one.';
    if (replaced !== null) await assertUnused(context, replaced, hint);
    return [];
  },
  observe,
  create,
  update,
  async remove(context, prior) {
    const storage = String(prior['id']);
    await assertUnused(context, prior, removalHint);
    if (prior['isDefault'] === true) await setDefault(context, storage, false);
    const query = prior['purgeOnDestroy'] === true ? { purge: true } : {};
    await context.client
      .call('DELETE /v1/storages/:storage', { storage, query })
      .catch(async (error: unknown) => {
        if (prior['isDefault'] === true) await setDefault(context, storage, true);
        if (!isPurgeNeeded(error)) throw error;
        const purge = 'To purge those items, first apply `purge_on_destroy = true`.';
        throw new HoldfastError('conflict', (error as Error).message, { hint: purge });
      });
  },
};
