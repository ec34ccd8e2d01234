// Decides whether a found replica may take the place of the component that a record names. It must be the last state of
// that component, and nothing on the drive alone can prove that: the other hosts must confirm it.

import type { HostId } from '../../model/ids.ts';
import { type DiskRecord, placedComponents } from '../../model/record.ts';
import type { TypedPeer } from '../../peer/typed-peer.ts';
import { hasReached } from '../devices/generation.ts';
import type { StoreReachable } from '../directory/accessibility.ts';
import type { SalvageMessages } from '../salvage/messages.ts';
import { type Find, type FormerStore, type FormerStores, versionOf } from './former-stores.ts';
import type { FoundMessages } from './messages.ts';

const timeoutMs = 3000;
export const outdatedText = 'It is an old copy: its drive was used after the copy was made';

export interface Witnesses {
  readonly peer: TypedPeer<FoundMessages & SalvageMessages>;
  readonly formerStores: FormerStores;
  readonly reachableHosts: () => readonly HostId[];
  readonly isReachable: StoreReachable;
}

/** Why the store may not be in its last state; null if it is. Rejects if a reachable host does not answer. */
export async function doubtAboutStore(
  { peer, formerStores, reachableHosts }: Witnesses,
  store: FormerStore,
): Promise<string | null> {
  if (store.isOutdated) return outdatedText;
  if (store.generation.runs.length === 0)
    return 'It may be an old copy: the file age of its drive is missing or damaged';
  const ask = (host: HostId) => peer.ask(host, 'found.generations', { store: store.id }, timeoutMs);
  const seen = (await Promise.all(reachableHosts().map(ask))).flat();
  if (seen.length === 0) return 'It may be an old copy: no reachable host remembers its drive';
  if (seen.every((one) => hasReached(store.generation, one))) return null;
  await formerStores.markOutdated(store);
  return outdatedText;
}

/** Why the replica may lack what the record says it has; null if it has that. */
export async function doubtAboutReplica(
  witnesses: Witnesses,
  find: Find,
  record: DiskRecord,
): Promise<string | null> {
  const { peer, isReachable } = witnesses;
  const { id, facts, store } = find;
  if (facts === null || facts.isDamaged === true) return 'Its files are damaged';
  if (record.format !== 2 || facts.versions === undefined)
    return 'Its disk has not been converted to format 2, so its content cannot be proven';
  const doubt = await doubtAboutStore(witnesses, store);
  if (doubt !== null || !record.inSync.includes(id)) return doubt;
  if (facts.fence.epoch < record.fence.epoch)
    return 'It may be an old copy: its disk has been opened since';
  for (const other of siblingsOf(record, id)) {
    if (!isReachable(other.host, other.store)) continue;
    const asked = peer.ask(other.host, 'salvage.inspect', { component: other.id }, timeoutMs);
    const { versions } = (await asked.catch(() => null)) ?? {};
    if ((versions?.confirmed ?? 0) <= versionOf(find)) continue;
    return `The replica on ${other.host} has later writes`;
  }
  return null;
}

/** The other replicas of the component's stripe. None if the component is not in the disk's layout. */
export function siblingsOf({ blueprint }: DiskRecord, id: Find['id']) {
  const all = placedComponents(blueprint);
  const stripe = all.find((one) => one.id === id)?.stripe;
  return all.filter((one) => one.stripe === stripe && one.id !== id);
}
