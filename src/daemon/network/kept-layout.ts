// The layout that a host keeps. Each change writes a folder, and the link `current` names the one that counts. At boot a
// unit copies its files to where systemd-networkd reads them, as netplan does. So one rename keeps a change, and a reboot
// undoes any other. None of this needs Holdfast's program.
//
//     /etc/holdfast-network/current -> ID/
//     ID/files/             the files of systemd-networkd
//     ID/layout.json        sealed, with a checksum of those files
//     ID/pin-mtus           a shell script that runs after systemd-networkd has started
//     ID/replaces-MANAGER   that manager no longer starts

import { mkdir, readdir, readFile, readlink, rm, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { ifMissing } from '../../model/errors.ts';
import type { HostLayout } from '../../model/network/host-layout.ts';
import { type ExclusiveManager, exclusiveManagers } from '../../model/network/host-report.ts';
import { seal, unseal } from '../../model/primitives/seal.ts';
import { syncFolder, writeFileDurably } from '../../platform/disk/durable-file.ts';
import { runTool } from '../../platform/tool.ts';
import { filePrefix, networkdFiles } from './networkd-files.ts';

export const keptFolder = '/etc/holdfast-network';
export const liveFolder = '/run/systemd/network';
export const currentLink = `${keptFolder}/current`;

const sealLabel = 'host network';
const formatVersion = 1;

const managerUnits: Readonly<Record<ExclusiveManager, readonly string[]>> = {
  ifupdown: ['networking.service', 'ifup@.service'],
  NetworkManager: ['NetworkManager.service', 'NetworkManager-wait-online.service'],
};

/** By default systemd-networkd deletes the routing rules of other programs, on all interfaces. */
const networkdSettings = {
  path: '/etc/systemd/networkd.conf.d/holdfast.conf',
  content: '[Network]\nManageForeignRoutingPolicyRules=no\n',
} as const;

/** A bridge follows the MTU of its ports until its own is changed, and systemd-networkd sets none that is right already. */
export const pinMtus = `for file in $(grep -ls ^Kind=bridge ${liveFolder}/${filePrefix}*.netdev); do
name=$(sed -n s/^Name=//p "$file") mtu=$(sed -n s/^MTUBytes=//p "$file")
for try in $(seq 50); do ip link show dev "$name" >/dev/null 2>&1 && break; sleep 0.2; done
ip link set dev "$name" mtu $((mtu + 1)); ip link set dev "$name" mtu "$mtu"
done`;

const copyingUnit = `[Unit]
Description=The network that \`holdfast network apply\` has set up
DefaultDependencies=no
RequiresMountsFor=${keptFolder}
ConditionPathExists=${currentLink}
Wants=systemd-networkd.service
Before=systemd-networkd.service network-pre.target

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/mkdir -p ${liveFolder}
ExecStart=/bin/cp -r ${currentLink}/files/. ${liveFolder}

[Install]
WantedBy=multi-user.target
`;

/** The unit of systemd-networkd would hold a boot up for two minutes if a cable is out, or if no change was ever kept. */
const waitingUnit = `[Unit]
Description=Wait for the network that \`holdfast network apply\` has set up
DefaultDependencies=no
ConditionPathExistsGlob=${currentLink}/files/*
After=systemd-networkd.service
Before=network-online.target

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=-/bin/sh ${currentLink}/pin-mtus
ExecStart=-/lib/systemd/systemd-networkd-wait-online --operational-state=degraded --timeout=20

[Install]
WantedBy=multi-user.target network-online.target
`;

const bootUnits = {
  'holdfast-network.service': copyingUnit,
  'holdfast-network-online.service': waitingUnit,
};

export interface Kept {
  readonly id: string | null;
  /** Null if the files are damaged, or were edited. */
  readonly layout: HostLayout | null;
  readonly replaces: readonly ExclusiveManager[];
}

function checksumOf(files: ReadonlyMap<string, string>): number {
  return crc32(JSON.stringify([...files].sort(([a], [b]) => (a < b ? -1 : 1))));
}

export async function readKept(root = '/'): Promise<Kept> {
  const folder = join(root, currentLink);
  const id = await readlink(folder).catch(ifMissing(null));
  if (id === null) return { id, layout: {}, replaces: [] };
  const names: string[] = await readdir(folder).catch(() => []);
  const replaces = exclusiveManagers.filter((manager) => names.includes(`replaces-${manager}`));
  return { id, layout: await readLayout(folder).catch(() => null), replaces };
}

async function readLayout(folder: string): Promise<HostLayout | null> {
  const { kind, content } = unseal(await readFile(join(folder, 'layout.json'), 'utf8'), sealLabel);
  if (kind !== 'sealed') return null;
  const stored = JSON.parse(content) as { version: number; checksum: number; layout: HostLayout };
  const files = new Map<string, string>();
  for (const name of await readdir(join(folder, 'files')))
    files.set(name, await readFile(join(folder, 'files', name), 'utf8'));
  return stored.version === formatVersion && stored.checksum === checksumOf(files)
    ? stored.layout
    : null;
}

async function put(path: string, content: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o755 });
  await writeFileDurably(path, content, 0o644);
  await syncFolder(dirname(dirname(path)));
}

/** Writes the folder of a change, and drops those of earlier changes that do not count. */
export async function writeChange(
  root: string,
  id: string,
  layout: HostLayout,
  replaces: readonly ExclusiveManager[],
): Promise<void> {
  const { id: current } = await readKept(root);
  for (const name of await readdir(join(root, keptFolder)).catch(ifMissing([])))
    if (name !== current && name !== 'current')
      await rm(join(root, keptFolder, name), { recursive: true, force: true });
  const folder = join(root, keptFolder, id);
  const files = networkdFiles(layout);
  await mkdir(join(folder, 'files'), { recursive: true, mode: 0o755 });
  for (const [name, content] of files) await put(join(folder, 'files', name), content);
  for (const manager of replaces) await put(join(folder, `replaces-${manager}`), '');
  await put(join(folder, 'pin-mtus'), `${pinMtus}\n`);
  const stored = { version: formatVersion, checksum: checksumOf(files), layout };
  await put(join(folder, 'layout.json'), seal(`${JSON.stringify(stored)}\n`, sealLabel, 1));
  await put(join(root, networkdSettings.path), networkdSettings.content);
}

/** Has each boot follow the link `current`. Without that link, this changes nothing. */
export async function prepareBoot(
  root: string,
  replaces: readonly ExclusiveManager[],
): Promise<void> {
  const units = join(root, '/etc/systemd/system');
  for (const [name, content] of Object.entries(bootUnits)) await put(join(units, name), content);
  for (const manager of replaces) {
    const condition = `[Unit]\nConditionPathExists=!${currentLink}/replaces-${manager}\n`;
    for (const name of managerUnits[manager])
      await put(join(units, `${name}.d/holdfast.conf`), condition);
  }
  const enable = ['--root', root, '--quiet', 'enable', ...Object.keys(bootUnits)];
  await runTool('systemctl', enable, { timeoutMs: 60_000 });
  for (const target of ['multi-user', 'network-online'])
    await syncFolder(join(units, `${target}.target.wants`)).catch(ifMissing(undefined));
}

/** Gives its first layout to a system that is not running, such as one that is being installed. */
export async function installLayout(root: string, layout: HostLayout): Promise<void> {
  const id = 'installed';
  await writeChange(root, id, layout, []);
  await prepareBoot(root, []);
  await rm(join(root, currentLink), { force: true });
  await symlink(id, join(root, currentLink));
}
