// Runs virt-v2v-in-place in the jail. It runs programs of the guest in the libguestfs appliance, and always gives that a
// user-mode network, which leads nowhere because the jail forbids IP sockets.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, chown, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { FileHelper } from '../../backup/calls.ts';
import { applianceAccess, qemuSandbox } from '../../backup/worker/browse/appliance.ts';
import type { ConverterJob } from '../../ports/guest-converter.ts';
import type { V2vOutput } from './v2v-output.ts';

interface V2vRun {
  readonly program: string;
  readonly helper: FileHelper;
  readonly firstUid: number;
  /** Empty and private. */
  readonly folder: string;
  readonly disks: ConverterJob['disks'];
  readonly addresses: ConverterJob['addresses'];
  readonly output: V2vOutput;
  readonly signal: AbortSignal;
}

/** virt-v2v doubles it. Relabelling a guest for SELinux needs that much. */
const memoryMiB = 1024;
/** Bounds the overlay of the appliance's own disk. */
const maxFileBytes = 2 ** 30;
/** Links in /usr lead here. libosinfo needs the list of USB devices. */
const linkTargets = ['/etc/alternatives', '/var/lib/usbutils/usb.ids'];

/** The guard ends virt-v2v with the daemon, and these pass that on to its children. */
const wrappers = {
  'qemu-nbd': 'exec setpriv --pdeathsig KILL /usr/bin/qemu-nbd "$@"',
  qemu: `exec setpriv --pdeathsig KILL /usr/bin/qemu-system-x86_64 -sandbox ${qemuSandbox} "$@"`,
  // Newer versions of libguestfs prefer passt, which cannot start without a network. This status means "not installed".
  passt: 'exit 127',
};

/** virt-v2v hands a file that is not `raw` to qemu-nbd, which also takes a URI. No format is probed. */
function domainXml(disks: ConverterJob['disks']): string {
  const devices = disks.map(({ name, socket, bus }) => {
    const uri = `nbd+unix:///${name}?socket=${encodeURIComponent(socket)}`;
    return `<disk type="file" device="disk"><driver type="nbd"/><source file="${uri}"/><target bus="${bus}"/></disk>`;
  });
  return `<domain type="kvm"><name>guest</name><devices>${devices.join('')}</devices></domain>`;
}

/** The gateway's field stays empty without one, which virt-v2v 2.2 refuses. Leaving out the prefix length instead would
 * give the guest another subnet. */
export function addressOptions(addresses: ConverterJob['addresses']): string[] {
  return addresses.flatMap(({ mac, address, gateway = '', dns = [] }) => {
    const [ip, prefixLength] = address.split('/');
    return ['--mac', `${mac}:ip:${[ip, gateway, prefixLength, ...dns].join(',')}`];
  });
}

/** The modes must not depend on the daemon's umask. */
async function writeInputs(folder: string, disks: ConverterJob['disks']): Promise<void> {
  await mkdir(folder);
  await writeFile(join(folder, 'guest.xml'), domainXml(disks));
  for (const [name, line] of Object.entries(wrappers))
    await writeFile(join(folder, name), `#!/bin/sh\n${line}\n`);
  for (const name of ['.', 'guest.xml', ...Object.keys(wrappers)])
    await chmod(join(folder, name), 0o755);
}

/** Resolves with whether virt-v2v has succeeded. Its processes have been killed when it settles. */
export async function runV2v(run: V2vRun): Promise<boolean> {
  const { helper, folder, disks, output, signal } = run;
  const inputs = join(folder, 'in');
  await writeInputs(inputs, disks);
  const sockets = disks.map(({ socket }) => socket);
  const { jail, env } = await applianceAccess(helper, join(folder, 'home'), [
    inputs,
    ...linkTargets,
    ...sockets,
  ]);
  const command = [
    // The jail's uid follows from the pid, so the sockets can be handed over only after the start.
    ...['sh', '-c', 'read _ && exec "$@"', 'sh', 'prlimit', `--fsize=${maxFileBytes}`],
    ...[run.program, '--verbose', '--machine-readable', '--root', 'ask'],
    ...addressOptions(run.addresses),
    ...['-i', 'libvirtxml', join(inputs, 'guest.xml')],
  ];
  signal.throwIfAborted();
  const child = spawn(helper.guardPath, ['--tool', ...jail, '--', ...command], {
    detached: true,
    env: {
      ...env,
      PATH: `${inputs}:/usr/bin:/usr/sbin`,
      LIBGUESTFS_HV: join(inputs, 'qemu'),
      LIBGUESTFS_MEMSIZE: String(memoryMiB),
    },
  });
  await once(child, 'spawn');
  const pid = child.pid as number;
  child.stdin.on('error', () => undefined);
  // Without an answer, virt-v2v ends before it has changed anything.
  output.onRootChoice = (number) => child.stdin.end(number === null ? '' : `${number}\n`);
  child.stdout.setEncoding('utf8').on('data', output.reader('stdout'));
  child.stderr.setEncoding('utf8').on('data', output.reader('stderr'));
  const exited = new Promise((resolve) => child.once('exit', () => resolve(killGroup(pid))));
  try {
    const handOver = async (): Promise<void> => {
      for (const socket of sockets) await chown(socket, run.firstUid + pid, -1);
      child.stdin.write('\n');
    };
    await Promise.all([once(child, 'close', { signal }), handOver()]);
    return child.exitCode === 0;
  } finally {
    child.kill('SIGKILL');
    await exited;
  }
}

function killGroup(pid: number): void {
  try {
    process.kill(-pid, 'SIGKILL');
  } catch {
    // No process is left.
  }
}
