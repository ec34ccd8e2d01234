// A Debian guest that commits SQLite rows, for tests that must boot it often. It has the kernel, the root file system and
// the guest agent of `make debian-image`, but a script instead of systemd, which would take half a minute under emulation.

import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { image } from './debian-guest.ts';
import type { RealCluster } from './real-cluster.ts';

/** It is the content of the second disk. A row is reported after its commit. */
const init = `export PATH=/usr/sbin:/usr/bin
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t tmpfs tmpfs /run
modprobe virtio_console
until port=$(grep -l guest_agent /sys/class/virtio-ports/*/name); do sleep 0.1; done
port=\${port%/name}
qemu-ga --path "/dev/\${port##*/}" --statedir /run &
{
  echo "PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;
    CREATE TABLE IF NOT EXISTS r(id INTEGER PRIMARY KEY, padding BLOB);
    SELECT 'found', count(*), ifnull(max(id), 0), (SELECT * FROM pragma_integrity_check) FROM r;"
  while sleep 0.2; do
    echo "INSERT INTO r(padding) VALUES(randomblob(5000)); SELECT 'committed', last_insert_rowid();"
  done
} | sqlite3 -bail /var/lib/rows.db
`;

const commandLine = [
  'root=/dev/vda2 rootfstype=ext4 rw console=ttyS0 quiet mitigations=off cryptomgr.notests',
  'no_timer_check init_on_alloc=0 apparmor=0 selinux=0 audit=0 init=/bin/sh -- /dev/vdb',
].join(' ');

/** Writes its files into `folder`. Returns the change of a host's configuration, and the options of `vm create`. */
export async function prepareSqliteGuest(folder: string) {
  const run = (program: string, ...args: string[]) =>
    promisify(execFile)(program, args, { cwd: folder });
  // The boot partition is from 1 MiB to 64 MiB.
  await run('qemu-img', 'dd', '-f', 'qcow2', 'bs=1M', 'count=64', `if=${image}`, 'of=head');
  await run('mcopy', '-i', 'head@@1M', '::vmlinuz', '::initrd', '.');
  await writeFile(join(folder, 'init'), init.padEnd(2 ** 20, '\n'));
  const kernel = {
    kernel: join(folder, 'vmlinuz'),
    initrd: join(folder, 'initrd'),
    append: commandLine,
  };
  return {
    withKernel: (config: string) =>
      config.replace(/^ {2}images:$/m, `$&\n    debian: ${JSON.stringify(kernel)}`),
    options: [
      ...['--memory', '160MiB', '--boot', 'debian', '--disk', `from=${image}`],
      ...['--disk', `from=${join(folder, 'init')},format=raw`],
    ],
  };
}

/** What the VM's guests have reported on one host. */
export function sqliteReports(cluster: RealCluster, host: string, vm: string) {
  const text = cluster.said(host, vm);
  return {
    /** The database at each boot. */
    boots: [...text.matchAll(/^found\|(\d+)\|(\d+)\|(.*?)\r?\n/gm)].map(
      ([, rows, last, check]) => ({
        rows: Number(rows),
        last: Number(last),
        check,
      }),
    ),
    committed: [...text.matchAll(/^committed\|(\d+)\r?\n/gm)].map(([, id]) => Number(id)),
  };
}
