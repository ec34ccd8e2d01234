// The options of every Ceph client that Holdfast starts, in the daemon's worker or in a guest's process. They are the
// client's whole local configuration: it reads nothing from /etc/ceph, and finds its monitors only by `mon_host`. A local
// option prevails over Ceph's central configuration (`ceph config set`), which supplies all others.

import { HoldfastError } from '../errors.ts';
import type { CephAccess } from './storage.ts';

const fixed = {
  keyring: '/dev/null',
  admin_socket: '',
  log_file: '',
  log_to_stderr: 'false',
  // Find a monitor soon after an outage. By default the pauses grow to half a minute.
  mon_client_hunt_interval: '1',
  mon_client_hunt_interval_max_multiple: '3',
  // A request that timed out would be an I/O error of the guest. The daemon's own clients set a timeout.
  rados_osd_op_timeout: '0',
  rados_mon_op_timeout: '0',
  // No write may stay on this host, where a failover would lose it.
  rbd_cache: 'false',
  rbd_persistent_cache_mode: 'disabled',
  // Otherwise a request that waits would block QEMU's thread, and with it the monitor.
  rbd_non_blocking_aio: 'true',
  // Otherwise a guest that changes a buffer during its write would break the connection's checksums.
  rbd_disable_zero_copy_writes: 'true',
  // A guest takes an image's exclusive lock when it first writes, and gives it up on request. With copy-on-read, the target of
  // a migration would take it for its first read.
  rbd_auto_exclusive_lock_until_manual_request: 'true',
  rbd_clone_copy_on_read: 'false',
  // Only a fence may blocklist. When librbd breaks the lock of a silent client, its entry lasts an hour, which Ceph cannot extend
  // for the next fence. With any other duration librbd sends a malformed command, and the guest's write fails with EINVAL.
  rbd_blocklist_on_break_lock: 'false',
  rbd_blocklist_expire_seconds: '0',
  // These load or run code as root.
  rbd_plugins: '',
  crush_location_hook: '',
};

/** Throws `storage-refused` if the storage names no monitors. */
export function clientOptions({ name, conf }: CephAccess): Readonly<Record<string, string>> {
  const given = [...conf.matchAll(/^[ \t]*(\w[\w -]*?)[ \t]*=[ \t]*(.*?)\s*$/gm)].map(
    ([, option = '', value = '']): [string, string] => [option.replace(/[ -]+/g, '_'), value],
  );
  const options = Object.fromEntries(given);
  if ((options['mon_host'] ?? '') === '') {
    throw new HoldfastError('storage-refused', `the ceph.conf of storage ${name} has no mon_host`);
  }
  return { ...options, ...fixed };
}
