// The options of every Ceph client that Holdfast starts, in the daemon's worker or in a guest's process. They are the
// client's whole local configuration: it reads nothing from /etc/ceph, and finds its monitors only by `mon_host`.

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
  rbd_cache: 'false',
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
