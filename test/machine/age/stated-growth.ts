// All that may grow while the rows of recurring.ts are played. docs/internals/age.md states each bound, and each cost for five years.

import type { SiteName } from './recurring.ts';

export interface StatedGrowth {
  /** The row of the page that states it. */
  readonly title: string;
  /** As in `Sizes`. The name of a class stands for all its fields. */
  readonly places: readonly string[];
  /** The most that one round of a site may add to one of the places, on all hosts together. */
  readonly roundBytes?: number;
  /** It has no bound, and may grow only at these sites. */
  readonly onlyAt?: readonly SiteName[];
}

const KiB = 1024;

export const statedGrowth: readonly StatedGrowth[] = [
  {
    title: 'Removed VMs',
    places: ['ForgottenIds.#buckets'],
    onlyAt: ['passingVms', 'ceph', 'updates'],
    roundBytes: 8 * KiB,
  },
  {
    title: 'Removed settings',
    places: ['LocalCopy.#entries', 'LocalCopy.#inFile', 'file settings'],
    onlyAt: ['administration'],
    roundBytes: 20 * KiB,
  },
  {
    title: 'Removed storage policies',
    places: ['ReplicatedMap.#entries', 'ReplicatedMap.#inFile', 'file policies'],
  },
  { title: 'The journal', places: ['file registers/journal.#'] },
  {
    title: "The journal's reserve",
    places: ['file registers/spare.#', 'GroupCommitJournal.#spare', 'GroupCommitJournal.#at'],
  },
  { title: 'The history', places: ['Archive.#segments', 'Segment', 'file history/host-#.#.#.log'] },
  { title: 'Recent events', places: ['event-log.ts events'] },
  { title: 'Load statistics', places: ['LoadArchive.#series'] },
  { title: 'Ended tasks', places: ['TaskRegistry.#entries'], roundBytes: 30 * KiB },
  {
    title: 'Ended migrations',
    places: [
      'OutgoingMigrations.#known',
      'IncomingMigrations.#known',
      'MigrationTable.#ended',
      'SourceAgent.#confirmed',
    ],
    roundBytes: 25 * KiB,
  },
  { title: 'Timelines of failovers', places: ['Recoveries.#timelines'] },
  { title: 'Promises', places: ['Proposer.#remembered'] },
  { title: 'Indexes of VMs', places: ['ValuesOfKey.#values', 'VmOwners.#stale'] },
  {
    title: 'Starts of daemons',
    places: [
      'ClusterClock.#runs',
      'RollbackDetector.#open',
      'rollback-detector.ts one',
      'file age',
    ],
  },
  { title: "A replica's log", places: ['LoggedChanges'] },
  { title: 'The position of the scrub', places: ['file scrub'] },
];
