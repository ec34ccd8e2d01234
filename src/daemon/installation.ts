// A removed host's name can be given to a new *installation*, whose certificate and member entry carry the next number.
// These checks keep what is left of an earlier installation from running as the present one.

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { HoldfastError, ifMissing } from '../model/errors.ts';
import type { HostId } from '../model/ids.ts';
import { smallFile } from '../platform/disk/durable-file.ts';
import { installationOf, type Members } from '../platform/net/members.ts';
import { storeFolder } from '../storage/devices/open.ts';
import { type HostConfig, statePaths } from './config.ts';

/** Rejects with `conflict` if the host's certificate, which is of this installation, or its store is that of a former
 * one. The store's directory must exist. */
export async function assertCurrentInstallation(
  config: Pick<HostConfig, 'name' | 'dataDir' | 'tls'>,
  members: Pick<Members, 'get'>,
  installation: number,
): Promise<void> {
  const { name, dataDir, tls } = config;
  if (installation < installationOf(members.get(name))) {
    const text = `${tls.certificate} is the certificate of a former installation of ${name}`;
    throw new HoldfastError('conflict', text, {
      hint: 'Another machine has this name now. Move this directory aside and join again. `holdfast host add-device --adopt` then takes over the replicas in its data/store.',
    });
  }
  if (installation > 1) await claimStore(statePaths(dataDir).store, name, installation);
}

/** Marks this host as removed, because `by` says that a later installation has its name. A removed host is not
 * believed, and the transport drops what a former installation says. Returns whether the member list has changed. */
export function noteSuperseded(members: Members, self: HostId, by: HostId): boolean {
  const own = members.get(self);
  if (own === undefined || members.get(by)?.removed) return false;
  return members.mergeInBackground([{ ...own, removed: true }], by);
}

/** A store names its host, but not the installation. That of a removed host must stay out: the cluster has dropped
 * tombstones without asking it, so it could bring back removed VMs. A new store is therefore marked while it is empty. */
async function claimStore(store: string, name: string, installation: number): Promise<void> {
  const path = join(store, 'installation');
  const mark = smallFile(path);
  if (Number(await mark.read()) === installation) return;
  const votes = await readdir(join(store, storeFolder)).catch(ifMissing([]));
  if (votes.length === 0) return mark.write(`${installation}\n`);
  const text = `${store} is the store of a former installation of ${name}, or ${path} is damaged`;
  throw new HoldfastError('conflict', text, {
    hint: 'Move its contents to another directory, and keep their replicas with `holdfast host add-device DIRECTORY --adopt`.',
  });
}
