// Why a backup has read all data of a disk, instead of only its changes.

const explanations = {
  'parent-gone': 'the repository no longer has the previous backup',
  untracked:
    'its changes since the last backup are not known, as after a crash, a forced stop, a failover, a revert or an upgrade',
  'other-writer':
    'something else could write to it while the VM was off, such as a revert, a restore or `disk serve`',
  'outside-store':
    'it is outside the built-in store, and Holdfast cannot rule out that something else wrote to it while no guest ran',
  replaced: 'it was added, replaced, moved or included in backups since the last backup',
  resized: 'it was resized since the last backup',
  accepted: 'unreadable blocks of the VM were accepted since the last backup',
  migration:
    'the list of its changes was lost in the last migration of the VM; the log of its former host may say why',
  unavailable:
    'the list of its changes was not saved, is damaged, or is on a host that does not answer',
} as const;

export type FullReadReason = 'first' | keyof typeof explanations;
export const fullReadReasons = ['first', ...Object.keys(explanations)] as FullReadReason[];

export type FullRead = { readonly disk: string; readonly reason: FullReadReason };

/** One sentence for each reason. A VM's first backup in a repository needs none. */
export function fullReadTexts(reads: readonly FullRead[] = []): string[] {
  return [...new Set(reads.map(({ reason }) => reason))].flatMap((reason) => {
    if (reason === 'first') return [];
    const disks = reads.filter((one) => one.reason === reason).map(({ disk }) => disk);
    const subject = disks.length === 1 ? disks[0] : `Each of ${disks.join(', ')}`;
    return `${subject} was read in full: ${explanations[reason]}.`;
  });
}
