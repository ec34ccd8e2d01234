// Builds the command of a jailed guest: the guard's options, which list all that the guest may use of the host, and
// QEMU's arguments, which name these things as they appear in the jail (native/launcher/jail.c).

import { existsSync, realpathSync } from 'node:fs';
import { basename, delimiter, dirname, join, resolve } from 'node:path';
import { mapValues } from 'es-toolkit/object';
import { HoldfastError } from '../../model/errors.ts';
import { diskNames } from '../../model/storage/disk-list.ts';
import { isBridged } from '../../model/vm/nic.ts';
import { type PathDisk, unusableText } from '../../model/vm/path-disk.ts';
import type { GuestLaunch } from '../../ports/guests.ts';
import { type BootImage, commandLine } from '../command-line.ts';
import type { Accelerator } from '../devices/cpu.ts';
import type { ImageFile, ImageLayer } from '../devices/disks.ts';
import { type TapDescriptors, type TapMode, tapMode } from '../devices/nics.ts';
import { cephFileNames, rbdDisksOf } from '../devices/rbd.ts';
import { vhostDevice, vhostRegionLimit } from '../devices/vhost.ts';
import type { DriverEnvironment } from '../environment.ts';
import type { GuestCommand } from '../guest-machine.ts';
import { type MachineLaunch, servedObjects } from '../machine-launch.ts';
import { tapsOf } from '../network/taps.ts';
import { passthroughJailOptions } from '../passthrough/guest-arguments.ts';
import type { PathKind } from '../path-kind.ts';
import { diskInJail, linkName, type RunFiles } from '../run-files.ts';
import { imageChain } from './image-chain.ts';
import type { JailSettings } from './jailer.ts';
import { defaultFirstUid } from './uids.ts';

export interface JailedMachine extends Pick<DriverEnvironment, 'host' | 'clock'> {
  readonly program: string;
  readonly accelerator: Accelerator;
  readonly settings: JailSettings;
}

const programPaths = ['/usr', '/bin', '/sbin', '/lib', '/lib64', '/etc/ld.so.cache'];
const firstUnprivilegedPort = 1024;

/** Collects the guard's options. Each method returns the name by which QEMU reaches the thing. */
class Grants {
  readonly options: string[] = [];
  /** QEMU's arguments that turn descriptors into paths. */
  readonly fdSets: string[] = [];
  #nextFd: number;

  constructor(firstFd = 3) {
    this.#nextFd = firstFd;
  }

  add(option: string, ...values: readonly string[]): void {
    for (const value of values) this.options.push(option, value);
  }

  descriptor(option: string, value: string): number {
    this.add(option, value);
    return this.#nextFd++;
  }

  file(option: string, path: string): string {
    const fd = this.descriptor(option, path);
    this.fdSets.push('-add-fd', `fd=${fd},set=${fd}`);
    return `/dev/fdset/${fd}`;
  }

  tap(name: string, { queues, vhost }: TapMode): TapDescriptors {
    const perQueue = (option: string, value: string): number[] =>
      Array.from({ length: queues }, () => this.descriptor(option, value));
    return {
      queues: perQueue(queues > 1 ? '--tap-queue' : '--tap', name),
      vhost: vhost ? perQueue('--open-device', vhostDevice) : [],
    };
  }

  bootFile(name: string, path: string): string {
    this.add('--boot-file', `${name}=${resolve(path)}`);
    return `/boot/${name}`;
  }

  image(layer: ImageLayer, option = '--open-rw'): ImageLayer {
    const { backing, dataFile } = layer;
    const opened = ({ path, kind }: ImageFile): ImageFile => ({
      kind,
      path: this.file(option, path),
    });
    return {
      ...layer,
      ...opened(layer),
      ...(dataFile === undefined ? {} : { dataFile: opened(dataFile) }),
      ...(backing ? { backing: this.image(backing, '--open-ro') } : {}),
    };
  }
}

/** The directories of a QEMU that is installed outside the system's, such as `/opt/qemu`. */
function installationOf(program: string): string[] {
  const searched = (process.env['PATH'] ?? '')
    .split(delimiter)
    .map((folder) => join(folder, program));
  const found = (program.includes('/') ? [program] : searched).find((path) => existsSync(path));
  if (found === undefined) return [];
  const paths = [resolve(found), realpathSync(found)].flatMap((path) => {
    if (basename(dirname(path)) !== 'bin') return [path];
    const parts = ['bin', 'lib', 'lib64', 'libexec', 'share'];
    return parts.map((part) => join(dirname(dirname(path)), part));
  });
  const isShared = (path: string): boolean =>
    programPaths.some((shared) => `${path}/`.startsWith(`${shared}/`));
  return [...new Set(paths)].filter((path) => !isShared(path));
}

function grantSockets(
  grants: Grants,
  launch: MachineLaunch,
  files: RunFiles,
  { diskSocket }: JailSettings,
): void {
  for (const { name, socket } of servedObjects(launch)) {
    grants.add('--import', `${linkName(name)}=${socket}`);
  }
  // Any hard disk may be added later, or move into the store.
  const isServed = (name: string) => launch.disks.some((it) => it.name === name && 'socket' in it);
  for (const name of new Set([...launch.absentDisks, ...diskNames.filter((it) => !isServed(it))])) {
    const socket = diskSocket?.(launch.vm, name);
    if (socket !== undefined) grants.add('--import-later', `${linkName(name)}=${socket}`);
  }
  // The monitor is the last, so a guest that has answered has all its sockets.
  const { serialSocket, screenSocket, vncSocket, heartbeatSocket, agentSocket, qmpSocket } = files;
  const sockets = [serialSocket, screenSocket, vncSocket, heartbeatSocket, agentSocket, qmpSocket];
  grants.add('--export', ...sockets.map((path) => basename(path)));
  // Except this one, which QEMU creates on request.
  if (launch.incoming !== undefined) grants.add('--export', basename(files.receiveSocket));
}

/** Only user networking and RBD images make QEMU a client or server on the host's network. */
function grantNetwork(grants: Grants, { nics = [], disks }: GuestLaunch): void {
  const hasImages = rbdDisksOf({ disks }).length > 0;
  const cards = nics.flatMap((nic) => (isBridged(nic) ? [] : [nic]));
  if (cards.length === 0 && !hasImages) return;
  const forwards = cards.flatMap((nic) => nic.forwards ?? []);
  const hasLowPorts = forwards.some(({ hostPort }) => hostPort < firstUnprivilegedPort);
  grants.add('--network', hasLowPorts ? 'low-ports' : 'yes');
  grants.add('--share', '/etc/resolv.conf');
  // Monitors may be given by name.
  if (hasImages) grants.add('--share', '/etc/hosts', '/etc/nsswitch.conf');
}

/** Returns the folder in the jail. */
function grantCephFiles(grants: Grants, launch: GuestLaunch, { cephFolder }: RunFiles): string {
  for (const name of rbdDisksOf(launch).flatMap((disk) => Object.values(cephFileNames(disk)))) {
    grants.bootFile(`ceph/${name}`, join(cephFolder, name));
  }
  return '/boot/ceph';
}

function bootImageInJail(grants: Grants, image: BootImage): BootImage {
  return {
    ...image,
    kernel: grants.bootFile('kernel', image.kernel),
    ...(image.initrd === undefined ? {} : { initrd: grants.bootFile('initrd', image.initrd) }),
  };
}

function filesOf({ path, dataFile, backing }: ImageLayer): string[] {
  return [path, ...(dataFile ? [dataFile.path] : []), ...(backing ? filesOf(backing) : [])];
}

/** Rejects with `path-unusable` if an image names a file that is missing or forbidden. */
export async function jailedCommand(
  { host, clock, program, accelerator, settings }: JailedMachine,
  launch: MachineLaunch,
  files: RunFiles,
  image: BootImage | null,
  kinds: ReadonlyMap<string, PathKind>,
): Promise<GuestCommand> {
  const grants = new Grants();
  grants.add('--jail', String(settings.firstUid ?? defaultFirstUid));
  grants.add('--home', files.dir);
  grants.add('--share', ...programPaths, ...installationOf(program));
  grants.add(
    '--device',
    '/dev/null',
    '/dev/urandom',
    ...(accelerator === 'kvm' ? ['/dev/kvm'] : []),
  );
  grantSockets(grants, launch, files, settings);
  grantNetwork(grants, launch);
  // Any guest may get a USB device later, and libusb does not start without this.
  grants.add('--uevents', 'yes');
  grants.options.push(...passthroughJailOptions(launch));
  if (launch.hasVhost === true) grants.add('--share', vhostRegionLimit);
  if (launch.settings?.os === 'windows') grants.add('--share', '/etc/localtime');

  const search = { clock, privatePaths: [dirname(files.dir), ...(settings.privatePaths ?? [])] };
  const images = new Map<string, ImageLayer>();
  const diskFiles = new Map<string, readonly string[]>();
  for (const disk of launch.disks) {
    if (!('path' in disk)) continue;
    const chain = await imageChain(disk, kinds.get(disk.path) ?? 'file', search).catch(
      (error: Error) => {
        throw new HoldfastError(
          'path-unusable',
          unusableText(launch.name, disk, host, error.message),
        );
      },
    );
    images.set(disk.name, grants.image(chain));
    diskFiles.set(disk.name, filesOf(chain));
  }
  const taps = new Map(
    tapsOf(launch, files).map((tap) => [tap.nic, grants.tap(tap.name, tapMode(tap, launch))]),
  );
  const disks = launch.disks.map((disk) =>
    'socket' in disk ? diskInJail(files.jail, disk) : disk,
  );
  const seen = {
    ...files,
    cephFolder: grantCephFiles(grants, launch, files),
    serialLog: grants.file('--open-log', files.serialLog),
    ...(launch.cloudInit === undefined
      ? {}
      : { seedImage: grants.bootFile('seed.iso', files.seedImage) }),
  };
  const boot = image === null ? null : bootImageInJail(grants, image);
  const layers = mapValues(launch.layers ?? {}, (chain) =>
    chain.map((layer) => diskInJail(files.jail, layer)),
  );
  const inJail = { ...launch, disks, layers };
  const argv = commandLine(inJail, seen, accelerator, boot, kinds, { images, taps });
  return { jailOptions: grants.options, argv: [...argv, ...grants.fdSets], diskFiles };
}

/** The guard's options for a program that gets nothing of the host but the sockets that it inherits. */
export function toolJailOptions(program: string, settings: JailSettings): string[] {
  const grants = new Grants();
  grants.add('--jail', String(settings.firstUid ?? defaultFirstUid));
  grants.add('--share', ...programPaths, ...installationOf(program));
  grants.add('--device', '/dev/null', '/dev/urandom');
  return grants.options;
}

/** The same for a QEMU that inherits one socket, and also gets an image and `home/jail`. */
export function imageToolJail(
  program: string,
  settings: JailSettings,
  wanted: { readonly image: ImageLayer; readonly home: string; readonly isWritable: boolean },
): { image: ImageLayer; jailOptions: string[]; fdSets: string[] } {
  const grants = new Grants(4);
  grants.add('--home', wanted.home);
  const image = grants.image(wanted.image, wanted.isWritable ? '--open-rw' : '--open-ro');
  const jailOptions = [...toolJailOptions(program, settings), ...grants.options];
  return { image, jailOptions, fdSets: grants.fdSets };
}

/** Why the guard could not open a file of this disk, or null. `said` is the end of the guest's log. */
export function refusedOpen(
  disk: PathDisk,
  { diskFiles }: GuestCommand,
  said: string,
): string | null {
  const [, path = '', why = ''] = /^jail: cannot open (.*): (.*)$/m.exec(said) ?? [];
  if (diskFiles?.get(disk.name)?.includes(path) !== true) return null;
  return path === disk.path ? why : `${path}: ${why}`;
}
