// Finds what the host needs of some devices: the drives and network interfaces below them, and the nodes that programs have
// open. If it cannot tell, it says `unknown` or rejects. See "What the host keeps" in docs/internals/protocols/passthrough.md.

import { basename, dirname } from 'node:path';
import type { DeviceObstacle } from '../../model/passthrough/host-device.ts';
import { printable } from '../../model/text/printable.ts';
import { runTool } from '../../platform/tool.ts';
import { isWithin, type SystemTree } from './system-tree.ts';

/** It is an obstacle for every device whose folder contains `path`. */
export type HostUse = DeviceObstacle & { readonly path: string };

export interface UseSearch {
  readonly tree: SystemTree;
  readonly guardPath: string;
  /** The paths of all VMs' disks. */
  readonly diskPaths: () => readonly string[];
  /** Whether the drive in this folder counts as free although something has claimed it. Default: none does. */
  readonly ignoresClaim?: (path: string) => boolean;
}

/** A whole drive or a partition. */
interface Drive {
  readonly name: string;
  readonly node: string;
  readonly number: string | null;
  readonly holders: readonly string[];
  /** The folders through which the host reaches it. */
  readonly paths: readonly string[];
}

interface OpenNode {
  readonly type: string;
  readonly number: string;
  readonly node: string;
  readonly by: string;
}

type IsWanted = (path: string) => boolean;

const interfaceIsUp = 0x1;

/** Those of storage come first, then those of networks. */
export async function findHostUses(
  search: UseSearch,
  folders: readonly string[],
): Promise<HostUse[]> {
  if (folders.length === 0) return [];
  const { tree, guardPath } = search;
  const isWanted: IsWanted = (path) => folders.some((folder) => isWithin(path, folder));
  const drives = await readDrives(tree, isWanted);
  const reasons =
    drives.length === 0 ? new Map<string, string>() : await knownReasons(search, drives);
  // The exclusive open would fail a `mount` or `mkfs` at the same instant, so it is made only where it is needed.
  const probed = drives.filter(({ name }) => !reasons.has(name));
  const nodes = probed
    .filter(({ paths }) => !paths.every((path) => search.ignoresClaim?.(path)))
    .map(({ node }) => tree.path(node));
  // A daemon that is not root cannot read the descriptors of others, but knows the mounts and interfaces.
  const unknown: HostUse[] = [];
  const output = await runTool(guardPath, ['--device-users', tree.path('/proc'), ...nodes]).catch(
    (error: Error) => {
      unknown.push(...unknownUses(folders, error));
      return '';
    },
  );
  const lines = output.split('\n').map((line) => line.split('\t'));
  const open = lines
    .filter(([type]) => type === 'char' || type === 'block')
    .map(([type = '', number = '', node = '', pid, name]) => ({
      type,
      number,
      node,
      by: `${name} (pid ${pid})`,
    }));
  const ofDrive = (drive: Drive): DeviceObstacle | null => {
    const user = open.find(({ type, number }) => type === 'block' && number === drive.number);
    const [verdict, , error] =
      lines.find((line) => line.length < 4 && line[1] === tree.path(drive.node)) ?? [];
    if (verdict === 'failed')
      return { kind: 'unknown', detail: `${drive.node} cannot be opened: ${error}` };
    const claim =
      verdict === 'busy' ? 'is claimed by a file system, a pool or a program' : undefined;
    const reason = reasons.get(drive.name) ?? (user && `is open in ${user.by}`) ?? claim;
    return reason === undefined
      ? null
      : { kind: 'host-storage', detail: `${drive.name} ${reason}` };
  };
  const usesOf = (some: readonly Drive[]): HostUse[] =>
    some.flatMap((drive) => {
      const obstacle = ofDrive(drive);
      return obstacle === null ? [] : drive.paths.map((path) => ({ ...obstacle, path }));
    });
  return [
    ...usesOf(drives.filter(({ name }) => reasons.has(name))),
    ...usesOf(probed),
    ...(await networkUses(tree, folders, isWanted)),
    ...(await programUses(tree, open)),
    ...unknown,
  ];
}

export function unknownUses(folders: readonly string[], { message }: Error): HostUse[] {
  const detail = `it is unknown whether the host uses it: ${message}`;
  return folders.map((path) => ({ path, kind: 'unknown', detail }));
}

async function readDrives(tree: SystemTree, isWanted: IsWanted): Promise<Drive[]> {
  const all = await tree.members('/sys/class/block');
  // With NVMe's multipathing a drive is a virtual device, and each controller has a hidden one: nvme0c1n2 for nvme0n2.
  const hidden = /^(nvme\d+)c\d+(n\d+)$/;
  const routes = [...all].filter(([name]) => hidden.test(name));
  const drives: Drive[] = [];
  for (const [name, path] of all) {
    const whole = /^nvme\d+n\d+/.exec(name)?.[0];
    const others = routes.filter(([route]) => route.replace(hidden, '$1$2') === whole);
    const paths = [path, ...others.map(([, route]) => route)];
    if (hidden.test(name) || !paths.some(isWanted)) continue;
    drives.push({
      name,
      node: `/dev/${name.replaceAll('!', '/')}`,
      number: await tree.text(`${path}/dev`),
      holders: (await tree.names(`${path}/holders`)) ?? [],
      paths,
    });
  }
  return drives;
}

/** By the name of a drive, what completes a sentence about it. */
async function knownReasons(
  { tree, diskPaths }: UseSearch,
  drives: readonly Drive[],
): Promise<Map<string, string>> {
  const mounts = await tree.table('/proc/self/mountinfo');
  const column = async (path: string, index: number) =>
    (await tree.table(path)).map((words) => words[index] ?? '');
  const loops = (await tree.names('/sys/class/block'))?.filter((name) => name.startsWith('loop'));
  const looped: string[] = [];
  for (const name of loops ?? [])
    looped.push((await tree.text(`/sys/class/block/${name}/loop/backing_file`)) ?? '');
  const lists = [
    ['is swap', await column('/proc/swaps', 0)],
    ['is the disk of a VM', diskPaths()],
    ['is behind a loop device', looped],
    // It may have failed to mount, or be locked, and have replicas all the same.
    ['is in /etc/fstab', await column('/etc/fstab', 0)],
    ['is in /etc/crypttab', await column('/etc/crypttab', 1)],
  ] as const;
  const listed = new Map<string | null, string>();
  for (const [reason, sources] of lists.toReversed()) {
    for (const node of new Set(sources.map(nodeOfSource))) {
      if (node.startsWith('/dev/')) listed.set(await tree.resolved(node), reason);
    }
  }
  const reasons = new Map<string, string>();
  for (const { name, node, number, holders } of drives) {
    // Btrfs has device numbers of its own.
    const mount = mounts.find((words) => words[2] === number || words.at(-2) === node);
    const held = holders.length > 0 ? `is a part of ${holders.join(', ')}` : undefined;
    const reason = mount
      ? `is mounted at ${printable(mount[4] ?? '')}`
      : (held ?? listed.get(node));
    if (reason !== undefined) reasons.set(name, reason);
  }
  return reasons;
}

function nodeOfSource(source: string): string {
  const [, tag, value] = /^((?:PART)?(?:UUID|LABEL)|ID)="?([^"]*)"?$/.exec(source) ?? [];
  return tag === undefined ? source : `/dev/disk/by-${tag.toLowerCase()}/${value}`;
}

async function networkUses(
  tree: SystemTree,
  folders: readonly string[],
  isWanted: IsWanted,
): Promise<HostUse[]> {
  const interfaces = [...(await tree.members('/sys/class/net'))].filter(([, it]) => isWanted(it));
  const uses: HostUse[] = [];
  let addressed: readonly string[] | undefined;
  for (const [name, path] of interfaces) {
    const upper = (await tree.names(path))?.find((file) => file.startsWith('upper_'));
    let reason = upper === undefined ? null : `belongs to ${upper.slice('upper_'.length)}`;
    if ((Number(await tree.text(`${path}/flags`)) & interfaceIsUp) !== 0) reason ??= 'is up';
    if (reason === null) addressed ??= await interfacesWithAddresses();
    if (addressed?.includes(name) === true) reason ??= 'has an address';
    if (reason !== null)
      uses.push({ path, kind: 'host-network', detail: printable(`${name} ${reason}`) });
  }
  for (const path of folders) {
    // The folder `net` is there in every namespace, and its entries only in their own. Virtio and USB have one level more.
    const children = (await tree.names(path))?.filter((name) => /^virtio\d+$|^\d+-.*:/.test(name));
    for (const parent of [path, ...(children ?? []).map((name) => `${path}/${name}`)]) {
      if ((await tree.names(`${parent}/net`))?.length !== 0) continue;
      uses.push({
        path,
        kind: 'host-network',
        detail: 'its interface is in another network namespace',
      });
    }
  }
  return uses;
}

async function interfacesWithAddresses(): Promise<string[]> {
  const links = JSON.parse(await runTool('ip', ['-json', 'address', 'show'])) as readonly {
    readonly ifname: string;
    readonly addr_info?: readonly unknown[];
  }[];
  return links.filter(({ addr_info = [] }) => addr_info.length > 0).map(({ ifname }) => ifname);
}

/** A driver does not let go of a device until its nodes are closed. */
async function programUses(tree: SystemTree, open: readonly OpenNode[]): Promise<HostUse[]> {
  const nodes = new Map(open.filter(({ type }) => type === 'char').map((it) => [it.number, it]));
  const uses: HostUse[] = [];
  for (const { number, node, by } of nodes.values()) {
    if (node.startsWith('/dev/pts/')) continue;
    for (const path of await foldersBehind(tree, number)) {
      uses.push({ path, kind: 'in-use', detail: `${by} has ${node} open` });
    }
  }
  return uses;
}

async function foldersBehind(tree: SystemTree, number: string): Promise<string[]> {
  const path = await tree.resolved(`/sys/dev/char/${number}`);
  if (path === null) return nvidiaFolders(tree, number);
  if (dirname(path) === '/sys/devices/virtual/vfio') {
    return [...(await tree.members(`/sys/kernel/iommu_groups/${basename(path)}/devices`)).values()];
  }
  // logind has every keyboard and audio jack open, and does not mind their removal.
  return path.includes('/input/') ? [] : [path];
}

/** NVIDIA's own driver does not announce its nodes in sysfs. */
async function nvidiaFolders(tree: SystemTree, number: string): Promise<string[]> {
  const [major, minor] = number.split(':');
  const gpus = '/proc/driver/nvidia/gpus';
  const folders: string[] = [];
  for (const address of major === '195' ? ((await tree.names(gpus)) ?? []) : []) {
    const facts = (await tree.text(`${gpus}/${address}/information`)) ?? '';
    const own = /^Device Minor:\s*(\d+)/m.exec(facts)?.[1] ?? minor;
    const path = await tree.resolved(`/sys/bus/pci/devices/${address}`);
    if (own === minor && path !== null) folders.push(path);
  }
  return folders;
}
