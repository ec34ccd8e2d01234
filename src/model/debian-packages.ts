// The Debian package of each program or library that Holdfast uses, for messages about one that is missing.

const debianPackages: Readonly<Record<string, string>> = {
  'qemu-system-x86_64': 'qemu-system-x86',
  'qemu-img': 'qemu-utils',
  'qemu-storage-daemon': 'qemu-system-common',
  xorriso: 'xorriso',
  OVMF: 'ovmf',
  swtpm: 'swtpm',
  gcc: 'gcc',
  'libc.a': 'libc6-dev',
  'stdio.h': 'libc6-dev',
  ip: 'iproute2',
  bridge: 'iproute2',
  ping: 'iputils-ping',
  networkctl: 'systemd',
  dbus: 'dbus',
  nft: 'nftables',
  nsenter: 'util-linux',
  'mkfs.ext4': 'e2fsprogs',
  'mkfs.xfs': 'xfsprogs',
  fence_redfish: 'fence-agents',
  fence_ipmilan: 'fence-agents',
  lzop: 'lzop',
  ssh: 'openssh-client',
  'ssh-keygen': 'openssh-client',
  xz: 'xz-utils',
  zstd: 'zstd',
  'libzstd.so.1': 'libzstd1',
  'librbd.so.1': 'librbd1',
  'block-rbd.so': 'qemu-block-extra',
  ceph: 'ceph-common',
  'ceph-mon': 'ceph-mon',
  'ceph-mgr': 'ceph-mgr',
  'ceph-osd': 'ceph-osd',
};

/** Returns the command that installs those of `names` whose package is known; empty if there is none. */
export function installCommand(names: readonly string[]): string {
  const packages = new Set(names.flatMap((name) => debianPackages[name] ?? []));
  return packages.size === 0 ? '' : `apt-get install ${[...packages].join(' ')}`;
}

export function installHint(names: readonly string[]): string {
  const command = installCommand(names);
  return command === '' ? '' : `As root, run: ${command}`;
}
