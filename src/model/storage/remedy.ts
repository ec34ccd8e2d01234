// What an administrator does about each problem of a storage.

import type { StorageProblem, StorageProblemKind } from '../storage-problem.ts';

const remedies: Readonly<Record<Exclude<StorageProblemKind, 'missing-package'>, string>> = {
  'bad-config': "Correct the storage's `ceph.conf`",
  'no-monitors':
    "Check Ceph's monitors, their addresses in the storage's `ceph.conf`, and the network between them and the hosts",
  'key-type': 'Upgrade the Ceph client of the host, or give the storage a key of the type `aes`',
  paused: 'Run `ceph osd unpause` when the work on Ceph is done',
  denied: "Restore the storage's key and its capabilities in Ceph",
  'no-pool': "Restore the storage's pool in Ceph",
  'no-namespace': "Create the storage's namespace with `rbd namespace create`",
  full: 'Free space in Ceph, add OSDs, or raise the quota of the pool',
  inactive: 'Bring back the OSDs; `ceph health detail` lists them',
  unresponsive: 'Check the OSDs, and the network between them and the hosts',
  unusable: 'Check Ceph with `ceph health detail`',
};

/** A sentence without its full stop. */
export function remedyOf({ kind, package: name = 'librbd1' }: StorageProblem): string {
  if (kind !== 'missing-package') return remedies[kind] ?? remedies.unusable;
  return `Run \`apt-get install ${name}\` on the host, and restart its daemon`;
}
