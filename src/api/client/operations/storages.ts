// Client calls for named storages.

import type {
  StorageChangeBody,
  StorageRecoveryBody,
  StorageRecoveryReply,
  StorageReply,
  StorageRequestBody,
  StorageSavedReply,
  StorageWriteReply,
} from '../../../schema/storage/ceph.ts';
import type { ApiClient } from '../client.ts';

const pathOf = (name: string): string => `/v1/storages/${encodeURIComponent(name)}`;

export function listStorages(client: ApiClient): Promise<readonly StorageReply[]> {
  return client.ask('/v1/storages');
}

export function showStorage(client: ApiClient, name: string): Promise<StorageReply> {
  return client.ask(pathOf(name));
}

export function addStorage(
  client: ApiClient,
  body: StorageRequestBody,
): Promise<StorageSavedReply> {
  return client.command('POST', '/v1/storages', body);
}

export function changeStorage(
  client: ApiClient,
  name: string,
  body: StorageChangeBody,
): Promise<StorageSavedReply> {
  return client.command('PATCH', pathOf(name), body);
}

export function setDefaultStorage(client: ApiClient, name: string): Promise<StorageWriteReply> {
  return client.command('POST', `${pathOf(name)}/default`, {});
}

export function removeStorage(client: ApiClient, name: string): Promise<StorageWriteReply> {
  return client.command('DELETE', pathOf(name), null);
}

export function recoverFromStorage(
  client: ApiClient,
  name: string,
  body: StorageRecoveryBody,
): Promise<StorageRecoveryReply> {
  return client.command('POST', `${pathOf(name)}/recover`, body);
}
