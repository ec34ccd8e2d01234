// Storages as text.

import { roundSize } from '../../model/quantities.ts';
import { oldKeyTexts } from '../../model/storage/old-keys.ts';
import type { ClusterReply } from '../../schema/cluster/cluster.ts';
import type { ListedStorage, StorageReply, StorageSavedReply } from '../../schema/storage/ceph.ts';
import { sizeCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { columns, pairs, textLines } from '../shell/tables.ts';
import { pendingText } from '../tables/pending.ts';

const colours = { ok: 'green', degraded: 'yellow', unavailable: 'red' } as const;

const size = (bytes?: number | null): string => sizeCell(bytes).text;

/** For the cluster status. */
export function storagesText(io: Io, { storages = [] }: ClusterReply): string | null {
  const states = storages.map(({ name, state }) => `${name} (${io.style(colours[state], state)})`);
  return states.join(', ') || null;
}

export function storageTable(io: Io, storages: readonly ListedStorage[]): string {
  return columns(
    io,
    ['STORAGE', 'TYPE', 'POOL', 'STATE', 'DISKS', 'USED', 'FREE', 'DEFAULT', 'NOTE'],
    storages.map((one) => {
      const failed = one.hosts?.filter(({ state }) => state === 'failed') ?? [];
      const hosts = failed.map(({ host }) => host).join(', ');
      const fullness = one.isNearlyFull ? 'nearly full' : '';
      const pool = one.namespace === undefined ? one.pool : `${one.pool}/${one.namespace}`;
      return [
        ...[one.name, one.type, pool ?? '-', io.style(colours[one.state], one.state)],
        ...[one.disks ?? '-', sizeCell(one.storedBytes), sizeCell(one.availableBytes)],
        one.isDefault ? 'yes' : 'no',
        failed.length === 0 ? fullness : `${hosts}: ${failed[0]?.problem}`,
      ];
    }),
  );
}

export function storageText(io: Io, storage: StorageReply): string {
  const oldKeys = oldKeyTexts(storage);
  const overview = pairs(io, [
    ['Name', storage.name],
    ['Type', storage.type],
    ['State', io.style(colours[storage.state], storage.state)],
    ['Default', storage.isDefault ? 'yes' : 'no'],
    ['Pool', storage.pool],
    ['Namespace', storage.namespace ?? null],
    ['User', storage.user && `client.${storage.user}`],
    ['ceph.conf', storage.conf?.trim().split('\n').slice(1)],
    ['Used', size(storage.storedBytes) + (storage.namespace ? ' (whole pool)' : '')],
    ['Free', size(storage.availableBytes) + (storage.isNearlyFull ? ' (nearly full)' : '')],
    ['Disks', `${storage.disks} (${roundSize(storage.provisionedBytes)} provisioned)`],
    ['VMs', storage.vms.join(', ') || '-'],
    ['Old key in use', oldKeys.length === 0 ? null : oldKeys],
    ['Missing images', storage.missingImages?.join(', ') || null],
  ]);
  const hosts = storage.hosts.map(({ host, state, problem }) => [
    host,
    state === 'failed' ? io.style('red', state) : state,
    problem ?? '',
  ]);
  return `${overview}\n${columns(io, ['HOST', 'STATE', 'PROBLEM'], hosts)}`;
}

export function savedText(io: Io, saved: StorageSavedReply, headline: string): string {
  const { ignoredOptions, hosts } = saved;
  const oldKeys = oldKeyTexts(saved);
  const lines = textLines([
    headline,
    ignoredOptions.length > 0 && `Not used from ceph.conf: ${ignoredOptions.join(', ')}.`,
    oldKeys.length > 0 &&
      `Migrate or restart these VMs before you remove the old key: ${oldKeys.join(', ')}.`,
    ...hosts.map(
      ({ host, state, problem }) =>
        state !== 'ok' && io.style('yellow', `${host} failed the check: ${problem}.`),
    ),
  ]);
  return lines + pendingText(io, saved);
}
