// Keeps a VM removed after its tombstone was dropped. Every store keeps the ids of such VMs, and fetches those
// that it lacks from any host that offers other ones. A live record with such an id comes from a device that
// was rolled back, and gets a new tombstone. See docs/internals/protocols/register.md, "Forgotten objects".

import { isError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import {
  type ForgottenId,
  type ForgottenSet,
  forgottenBucketCount,
  type ReadonlyForgottenIds,
} from '../register/forgotten-ids.ts';
import type { DirectoryEntry } from './directory.ts';
import type { DirectoryMessages, ForgottenAnswer, ForgottenRequest } from './messages.ts';
import type { DirectoryParts } from './parts.ts';
import { tombstoneOf } from './records.ts';

/** An answer takes no further bucket once it has this many ids. */
const idsPerMessage = 5000;

export interface Forgotten {
  /** Offers this host's ids to all connected hosts. They are also offered on each new session. */
  offer(): void;
}

type ForgottenOptions = Pick<
  DirectoryParts,
  'peer' | 'log' | 'timings' | 'directory' | 'registers'
>;

export function createForgotten(options: ForgottenOptions): Forgotten {
  const { directory, registers } = options;
  const { vms, mixed } = registers.forgotten;
  const peer = typedPeer<DirectoryMessages>(options.peer);
  const log = options.log.child('tombstones');
  const has = (id: ForgottenId): boolean => vms.has(id) || mixed.has(id);

  /** The tombstone needs no vote, because the deletion was chosen before. It spreads as any other does, also to hosts
   * that lack the id. */
  function deleteAgain({ record, ballot }: DirectoryEntry): void {
    // A host without a store has no ballots.
    if (record.kind === 'tombstone' || registers.store === null) return;
    log.warn(`an old record of the deleted object ${record.id} has reappeared; deleting it again`);
    const tombstone = tombstoneOf(record.id, record.vm, record, record);
    registers.abandon({ ...tombstone, abandoned: true }, ballot);
  }

  function deleteAll(isGone: (id: ForgottenId) => boolean): void {
    for (const entry of directory.entries())
      if (isGone(entry.record.id) || isGone(entry.record.vm)) deleteAgain(entry);
  }

  directory.exclude({ has, onRecord: deleteAgain });
  // A crash may have come between saving an id and saving the new tombstone.
  deleteAll(has);

  peer.on('tombstones.forgotten', (_from, request, _payload, reply) =>
    reply.ok(differingIds(registers.forgotten[request.set], request)),
  );
  peer.on('tombstones.offer', createFetcher(options, 'mixed', deleteAll));
  peer.on('tombstones.offerVms', createFetcher(options, 'vms', deleteAll));

  function offerTo(hosts: readonly HostId[]): void {
    const others = hosts.filter((host) => host !== peer.self);
    const [ofMixed, ofVms] = [mixed.digest(), vms.digest()];
    if (ofMixed !== null) peer.sendAll(others, 'tombstones.offer', ofMixed);
    if (ofVms !== null) peer.sendAll(others, 'tombstones.offerVms', ofVms);
  }

  peer.onSession((host, up) => {
    if (up) offerTo([host]);
  });

  return { offer: () => offerTo(peer.connected()) };
}

/** Returns the handler for offers of one set. `onFetched` gets a test for the ids of each answer. */
function createFetcher(
  options: ForgottenOptions,
  set: ForgottenSet,
  onFetched: (has: (id: ForgottenId) => boolean) => void,
): (from: HostId, digest: string) => void {
  const { timings, registers } = options;
  const forgotten = registers.forgotten[set];
  const peer = typedPeer<DirectoryMessages>(options.peer);
  const log = options.log.child('tombstones');
  /** The digests of the hosts that are still to be asked. */
  const offers = new Map<HostId, string>();
  /** One host at a time: most hosts have the same ids, and a new store would get all of them from each. */
  let isFetching = false;

  function take(ids: readonly ForgottenId[]): void {
    registers.addForgotten(set, ids, (error) => {
      // They are in memory, and are fetched again after a restart.
      if (error !== null) log.debug(`forgotten ids are not saved: ${error.message}`);
    });
    const taken = new Set(ids);
    if (taken.size > 0) onFetched((id) => taken.has(id));
  }

  async function fetchFrom(host: HostId): Promise<void> {
    let from: number | null = 0;
    while (from !== null && !forgotten.isShed) {
      const request: ForgottenRequest = { set, digests: forgotten.bucketDigests(), from };
      const answer = await peer.ask(host, 'tombstones.forgotten', request, timings.directorySyncMs);
      take(answer.objects);
      from = answer.next;
    }
  }

  async function fetchOffered(): Promise<void> {
    isFetching = true;
    for (const [host, digest] of offers) {
      offers.delete(host);
      if (digest === forgotten.digest()) continue;
      await fetchFrom(host).catch((error: unknown) => {
        log.debug(`forgotten ids not fetched: ${String(error)}`, { host });
        // A host whose session broke makes a new offer when it is back.
        if (isError(error, 'timeout') && peer.isConnected(host)) offers.set(host, digest);
      });
    }
    isFetching = false;
  }

  return (from, digest) => {
    if (registers.store === null) return;
    offers.set(from, digest);
    if (!isFetching) void fetchOffered();
  };
}

function differingIds(
  forgotten: ReadonlyForgottenIds,
  { digests, from }: ForgottenRequest,
): ForgottenAnswer {
  const ours = forgotten.bucketDigests();
  const objects: ForgottenId[] = [];
  for (let index = from; index < forgottenBucketCount; index += 1) {
    if (digests[index] === ours[index]) continue;
    if (objects.length >= idsPerMessage) return { objects, next: index };
    for (const object of forgotten.bucket(index)) objects.push(object);
  }
  return { objects, next: null };
}
