// Checks a host that has an encrypted device, or must have one, for other places where its keys and its guests' data
// reach a drive in the clear, and for discards that dm-crypt drops. See docs/operating/encryption.md.

import { stat } from 'node:fs/promises';
import { type Backing, BlockStack } from '../../platform/encryption/block-stack.ts';
import { numbersOf } from '../../platform/linux/block-device-info.ts';
import { statePaths } from '../config.ts';
import { type Finding, findingsOf, type Subject } from './finding.ts';
import { SystemFiles } from './system-files.ts';

const manual = 'See "Encryption at rest" in the manual.';

interface Place {
  readonly path: string;
  /** What may be written there. */
  readonly holds: string;
  readonly fix: string;
}

/** `ofPath` also takes the path of a block device, and is null if nothing is there. */
interface Examiner {
  ofPath(path: string): Promise<Backing | null>;
  readonly withoutDiscards: ReadonlySet<string>;
}

export async function checkEncryption(
  subject: Pick<Subject, 'config' | 'dir' | 'status' | 'isUnknown'>,
  files = new SystemFiles(),
  examiner = (): Examiner => machineExaminer(),
): Promise<Finding[]> {
  const { ok, skipped, warning } = findingsOf('encryption');
  const { config, dir, status } = subject;
  if (subject.isUnknown)
    return [skipped("The host's devices are unknown without its configuration")];
  const paths = config
    ? [statePaths(config.dataDir).store, ...config.devices.map(({ path }) => path)]
    : [dir];
  const ofDevices = examiner();
  const found = await Promise.all(paths.map((path) => ofDevices.ofPath(path)));
  const own = status?.hosts.find(({ name }) => name === config?.name);
  if (!found.includes('encrypted') && own?.devices?.some(({ excluded }) => excluded) !== true)
    return [skipped('No device of this host is encrypted')];

  const devices = paths.map((path) => ({ path, holds: "the guests' data", fix: manual }));
  const findings: Finding[] = [];
  const ofOthers = examiner();
  const places = [...devices, ...ownPlaces(subject), ...swapPlaces(files), ...dumpPlaces(files)];
  for (const { path, holds, fix } of places) {
    const backing = await ofOthers.ofPath(path);
    if (backing !== 'plain' && backing !== 'unknown') continue;
    const state = backing === 'plain' ? 'is not encrypted' : 'is not known to be encrypted';
    findings.push(warning(`${path} ${state}, and can hold ${holds}`, fix, 'not-encrypted'));
  }
  if (findings.length === 0)
    findings.push(
      ok("The devices, the host's keys, swap and crash dumps reach no drive in the clear"),
    );
  for (const name of ofDevices.withoutDiscards) {
    findings.push(
      warning(
        `dm-crypt drops the discards of /dev/mapper/${name}, so its drive never learns of freed space`,
        'Add `discard` to its options in /etc/crypttab, and reboot. The drive then shows which blocks are in use.',
        'no-discards',
      ),
    );
  }
  return findings;
}

function machineExaminer(): Examiner {
  const stack = new BlockStack();
  return {
    withoutDiscards: stack.withoutDiscards,
    async ofPath(path) {
      const node = await stat(path).catch(() => null);
      if (node === null) return null;
      const found = node.isBlockDevice()
        ? stack.ofDevices([numbersOf(node.rdev)])
        : stack.ofPath(path);
      return found.catch(() => 'unknown' as const);
    },
  };
}

function ownPlaces({ config }: Pick<Subject, 'config'>): Place[] {
  if (config === null) return [];
  const { dataDir, runDir, tls } = config;
  const move = `Move the host's directory to the encrypted device. ${manual}`;
  return [
    {
      path: dataDir,
      holds: "the cluster's settings, with their secrets, and its history",
      fix: move,
    },
    { path: tls.key, holds: "the host's key", fix: move },
    ...(tls.caKey === null ? [] : [{ path: tls.caKey, holds: 'the CA key', fix: move }]),
    {
      path: runDir,
      holds: "the guests' cloud-init data, TPM state and console output",
      fix: 'Set `runDir` to a folder in /run, and restart the daemon while no guest runs.',
    },
  ];
}

function swapPlaces(files: SystemFiles): Place[] {
  const [, ...areas] = (files.text('/proc/swaps') ?? '').split('\n');
  return areas.map((line) => ({
    // The kernel writes white space and backslashes in octal.
    path: (line.split(/\s/, 1)[0] ?? '').replace(/\\([0-7]{3})/g, (_, code: string) =>
      String.fromCharCode(Number.parseInt(code, 8)),
    ),
    holds: "the guests' memory, as swap",
    fix: `Turn it off with \`swapoff\` and in /etc/fstab, or encrypt it. ${manual}`,
  }));
}

function dumpPlaces(files: SystemFiles): Place[] {
  const places: Place[] = [];
  if (files.text('/sys/kernel/kexec_crash_loaded') === '1') {
    const kdump = files.text('/etc/default/kdump-tools') ?? '';
    const isRemote = /^(SSH|NFS|FTP)=["']?[^"'\s]/m.test(kdump);
    const path = /^KDUMP_COREDIR=["']?([^"'\s]+)/m.exec(kdump)?.[1] ?? '/var/crash';
    const fix =
      'Set `USE_KDUMP=0` in /etc/default/kdump-tools, or send the dumps to another machine.';
    if (!isRemote)
      places.push({ path, holds: "the drives' keys, in a crash dump of the kernel", fix });
  }
  const path = coreFolder(files);
  if (path !== null) {
    const fix =
      'Put `kernel.core_pattern = |/bin/false` into /etc/sysctl.d/90-holdfast.conf, and run `sysctl --system`.';
    places.push({ path, holds: "keys and guests' data, in a core dump", fix });
  }
  return places;
}

/** Where a program stores core dumps; null if none does. Without one, services write none: their limit is 0. */
function coreFolder(files: SystemFiles): string | null {
  const pattern = files.text('/proc/sys/kernel/core_pattern') ?? '';
  if (pattern.includes('apport')) return '/var/crash';
  if (!pattern.includes('systemd-coredump')) return null;
  const dropIns = files.names('/etc/systemd/coredump.conf.d').map((name) => `.d/${name}`);
  const settings = ['', ...dropIns].map(
    (end) => files.text(`/etc/systemd/coredump.conf${end}`) ?? '',
  );
  const storage = [...settings.join('\n').matchAll(/^Storage=(\w+)/gm)].at(-1)?.[1];
  if (storage === 'none') return null;
  return storage === 'journal' ? '/var/log/journal' : '/var/lib/systemd/coredump';
}
