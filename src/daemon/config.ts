// The configuration of one host: read from YAML, validated in full, and turned into numbers, absolute paths and
// defaults, so that no other module meets an unusable value.

import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { stringify } from 'yaml';
import { type Address, type NetworkName, parseAddress, readAddress } from '../model/address.ts';
import { type DeviceClass, defaultDeviceClass } from '../model/device.ts';
import type { HostKind } from '../model/host.ts';
import { type HostId, hostId, type StoreId, storeId, type VmId, vmId } from '../model/ids.ts';
import {
  timings as defaultTimings,
  limits,
  type TimingName,
  type Timings,
  timingKey,
  timingNames,
  timingsProblem,
} from '../model/limits.ts';
import { hostNameRule, labelRule } from '../model/names.ts';
import type { LogLevel } from '../platform/log.ts';
import { maxSocketPathBytes } from '../platform/net/streams.ts';
import { defaultFirstUid, uidCount } from '../qemu/jail/uids.ts';
import { runFiles } from '../qemu/run-files.ts';
import { YamlFile } from '../yaml/documents.ts';
import { resolvePath } from '../yaml/paths.ts';
import type { Place } from '../yaml/place.ts';
import { durationAt, sizeAt } from '../yaml/scalars.ts';
import { readBySchema } from '../yaml/schema.ts';
import { readConfigText } from './config-change.ts';
import { type ConfigSettings, configSchema } from './config-schema.ts';

export type { ConfigSettings } from './config-schema.ts';

type Path = readonly (string | number)[];

/** A kernel that guests boot without firmware. */
export interface BootImage {
  readonly kernel: string;
  readonly initrd: string | null;
  readonly append: string;
}

export interface DeviceConfig {
  readonly path: string;
  readonly class: DeviceClass;
  readonly capacityBytes: number | null;
  /** The device's identity, for as long as the device cannot be read. */
  readonly id: StoreId | null;
}

/** Paths are absolute; null is "not configured". */
export interface HostConfig {
  readonly file: string;
  readonly cluster: string;
  readonly name: HostId;
  readonly kind: HostKind;
  /** Hosts of one site may fail together; replicas and voters are spread across sites. */
  readonly site: string | null;
  readonly dataDir: string;
  /** Folder of sockets and of the guests' logs. */
  readonly runDir: string;
  readonly storage: { readonly address: string; readonly workers?: number };
  readonly ha: { readonly address: string };
  readonly tls: {
    readonly ca: string;
    readonly certificate: string;
    readonly key: string;
    /** Only on hosts that create join tokens. */
    readonly caKey: string | null;
  };
  readonly api: {
    readonly socket: string;
    readonly listen?: Address;
    readonly url?: string;
    readonly tls?: { readonly certificate: string; readonly key: string };
  };
  readonly capacity: {
    readonly cpus: number | null;
    readonly memoryBytes: number | null;
    readonly diskBytes: number | null;
    readonly diskClass: DeviceClass;
    /** Percentage of the device in use from which it is reported as nearly full, and (`fullAtPercent`) from which it
     * takes no new objects. */
    readonly nearFullAtPercent: number;
    readonly fullAtPercent: number;
    readonly overcommitRatio: number | null;
  };
  /** Data devices, besides the main one. */
  readonly devices: readonly DeviceConfig[];
  readonly hypervisor: {
    /** `process` is for labs: guests are processes that do what the built-in guest does. */
    readonly driver: 'qemu' | 'process';
    readonly accelerator: 'auto' | 'kvm' | 'tcg';
    readonly numa: boolean;
    readonly jail: boolean;
    readonly networkProbes: boolean;
    readonly firstUid: number;
    readonly images: Readonly<Record<string, BootImage>>;
  };
  readonly backup?: { readonly threads?: number };
  readonly timings: Timings;
  readonly log: { readonly level: LogLevel; readonly file: string | null };
}

/** Returns the paths of what a host keeps below its `dataDir`. */
export function statePaths(dataDir: string) {
  return {
    store: join(dataDir, 'store'),
    members: join(dataDir, 'members.json'),
    policies: join(dataDir, 'policies.json'),
    level: join(dataDir, 'level.json'),
    settings: join(dataDir, 'settings.json'),
    history: join(dataDir, 'history'),
    stats: join(dataDir, 'stats'),
    changes: join(dataDir, 'changes'),
    usedTokens: join(dataDir, 'used-tokens.json'),
    runDir: join(dataDir, 'run-dir'),
    starts: join(dataDir, 'starts.json'),
    qualifications: join(dataDir, 'qualifications.json'),
  };
}

/** Returns the path of the socket at which a disk is served to its guest. */
export function diskSocket(runDir: string, vm: VmId, disk: string): string {
  return join(runDir, 'disks', `${vm}.${disk}`);
}

/** Returns the longest socket path that guests need. */
function guestSocket(runDir: string): string {
  const vm = vmId('0'.repeat(32));
  const { heartbeatSocket } = runFiles(runDir, vm);
  const served = diskSocket(runDir, vm, `disk${limits.maxDisks - 1}`);
  return served.length > heartbeatSocket.length ? served : heartbeatSocket;
}

/** Translates the text of an older release. A daemon stores the result when it starts. */
export function withCurrentKeys(text: string, file: string): string {
  const formerKeys = /\b(finishAfter|agingInterval)(?=["']?\s*:)/g;
  const renamed = text.replace(formerKeys, (name) => timingKey(name as TimingName));
  // Release 0.2.0 took `~` for a folder beside the file, so a host may have its data there.
  if (!existsSync(join(dirname(file), '~'))) return renamed;
  return renamed.replace(/(?<=:\s+["']?)~(?=[/"'])/g, './~');
}

/** Rejects with `bad-request`, one line per error. */
export async function readConfig(file: string): Promise<HostConfig> {
  return parseConfig(withCurrentKeys(await readConfigText(file), file), file);
}

/** Returns the text of a configuration file for `place`; throws `bad-request` if `readConfig` would not accept it
 * there. */
export function formatConfig(settings: ConfigSettings, place: string): string {
  const text = `# A host of a Holdfast cluster. Relative paths start at this file's folder.\n${stringify(settings)}`;
  parseConfig(text, place);
  return text;
}

export function parseConfig(text: string, file: string): HostConfig {
  const yaml = new YamlFile(text, file);
  const root = yaml.onlyDocument();
  const config = interpret(readBySchema(root, configSchema), file, root);
  yaml.assertValid();
  return config;
}

function interpret(settings: ConfigSettings, file: string, root: Place): HostConfig {
  const folder = dirname(resolve(file));
  const complain = (path: Path, problem: string) => root.at(path).report(problem);
  const absolute = (path: string) => resolvePath(folder, path);
  const optional = (path: string | undefined) => (path === undefined ? null : absolute(path));

  function address(network: NetworkName): { address: string } {
    const found = settings[network].address;
    const reading = readAddress(found, network);
    if ('address' in reading) return reading;
    complain([network, 'address'], reading.problem);
    return { address: found };
  }

  const dataDir = absolute(settings.dataDir);
  const runDir = optional(settings.runDir) ?? join(dataDir, 'run');
  const socket = optional(settings.api?.socket) ?? join(runDir, 'api.sock');
  function socketFits(at: Path, path: string): void {
    if (Buffer.byteLength(path) <= maxSocketPathBytes) return;
    const limit = `a Unix socket's path has at most ${maxSocketPathBytes} bytes`;
    complain(at, `the path ${path} is too long: ${limit}`);
  }
  const runDirAt = [settings.runDir === undefined ? 'dataDir' : 'runDir'];
  if (settings.api?.socket) socketFits(['api', 'socket'], socket);
  if (settings.kind !== 'witness') socketFits(runDirAt, guestSocket(runDir));
  else if (!settings.api?.socket) socketFits(runDirAt, socket);
  const images = Object.entries(settings.hypervisor?.images ?? {}).map(
    ([key, image]): [string, BootImage] => {
      const path = ['hypervisor', 'images', key];
      if (key === 'disk')
        complain(path, '"disk" means booting from the first disk; use another name');
      else name(root, path, key);
      const initrd = optional(image.initrd);
      return [key, { kernel: absolute(image.kernel), initrd, append: image.append ?? '' }];
    },
  );
  const [storage, ha] = [address('storage'), address('ha')];
  if (storage.address === ha.address) {
    complain(
      ['ha', 'address'],
      'expected another address than storage.address; the port may differ',
    );
  }
  const devices = (settings.devices ?? []).map((device, index): DeviceConfig => {
    const at = ['devices', index];
    const path = absolute(device.path);
    const earlier = (settings.devices ?? []).slice(0, index).map((one) => absolute(one.path));
    if (path === statePaths(dataDir).store || earlier.includes(path)) {
      complain([...at, 'path'], `${path} is already a device of this host`);
    }
    return {
      path,
      class: device.class,
      capacityBytes: size(root, [...at, 'capacity'], device.capacity, limits.minDiskBytes),
      id: device.id === undefined ? null : storeId(device.id),
    };
  });
  if (devices.length > 0 && settings.kind === 'witness') {
    complain(['devices'], 'a witness holds no data, so it cannot have devices');
  }
  const firstUid = settings.hypervisor?.firstUid ?? defaultFirstUid;
  if (firstUid % uidCount !== 0) {
    const expected = `a multiple of ${uidCount}, such as ${firstUid - (firstUid % uidCount)}`;
    mismatch(root, ['hypervisor', 'firstUid'], expected, firstUid);
  }
  return {
    file: resolve(file),
    cluster: name(root, ['cluster'], settings.cluster),
    name: hostId(name(root, ['name'], settings.name, hostNameRule)),
    kind: settings.kind ?? 'full',
    site: settings.site === undefined ? null : name(root, ['site'], settings.site),
    dataDir,
    runDir,
    storage: { ...settings.storage, ...storage },
    ha,
    ...(settings.backup && { backup: settings.backup }),
    tls: {
      ca: absolute(settings.tls.ca),
      certificate: absolute(settings.tls.certificate),
      key: absolute(settings.tls.key),
      caKey: optional(settings.tls.caKey),
    },
    api: { socket, ...httpsSettings(settings.api, absolute, complain) },
    capacity: interpretCapacity(settings, root),
    devices,
    hypervisor: {
      driver: settings.hypervisor?.driver ?? 'qemu',
      accelerator: settings.hypervisor?.accelerator ?? 'auto',
      numa: settings.hypervisor?.numa ?? true,
      jail: settings.hypervisor?.jail ?? true,
      networkProbes: settings.hypervisor?.networkProbes ?? true,
      firstUid,
      images: Object.fromEntries(images),
    },
    timings: interpretTimings(root.child('timings')),
    log: { level: settings.log?.level ?? 'info', file: optional(settings.log?.file) },
  };
}

function interpretTimings(group: Place): Timings {
  const timings: { -readonly [key in keyof Timings]: number } = { ...defaultTimings };
  for (const name of timingNames) {
    const key = timingKey(name);
    if (!group.has(key)) continue;
    const durationMs = durationAt(group.child(key));
    if (durationMs === 0) group.child(key).expected('a duration of at least 1ms');
    else if (durationMs !== undefined) timings[`${name}Ms`] = durationMs;
  }
  const problem = group.isFaulty ? null : timingsProblem(timings);
  if (problem !== null) group.report(problem);
  return timings;
}

function httpsSettings(
  api: { listen?: string; url?: string; tls?: { certificate: string; key: string } } | undefined,
  absolute: (path: string) => string,
  complain: (at: Path, text: string) => void,
): Omit<HostConfig['api'], 'socket'> {
  const { listen: text, tls } = api ?? {};
  const listen = text === undefined ? null : parseAddress(text);
  if (text !== undefined && listen === null) {
    complain(['api', 'listen'], 'expected an address with a port, such as 0.0.0.0:7443');
  }
  const url = api?.url !== undefined && URL.canParse(api.url) ? new URL(api.url) : null;
  if (api?.url !== undefined && (url?.protocol !== 'https:' || url.href !== `${url.origin}/`)) {
    complain(['api', 'url'], 'expected a URL without a path, such as https://h1.example.com:7443');
  }
  return {
    ...(url === null ? {} : { url: url.origin }),
    ...(listen === null ? {} : { listen }),
    ...(tls && { tls: { certificate: absolute(tls.certificate), key: absolute(tls.key) } }),
  };
}

function mismatch(root: Place, path: Path, expected: string, found: string | number): void {
  root.at(path).report(`expected ${expected}, found ${JSON.stringify(found)}`);
}

function interpretCapacity({ capacity = {} }: ConfigSettings, root: Place): HostConfig['capacity'] {
  const cpus = capacity.cpus ?? null;
  if (cpus !== null && cpus > limits.maxHostCpus) {
    mismatch(root, ['capacity', 'cpus'], `at most ${limits.maxHostCpus} CPUs`, cpus);
  }
  const nearFullAtPercent = capacity.nearFullAtPercent ?? limits.nearFullAtPercent;
  const fullAtPercent = capacity.fullAtPercent ?? limits.fullAtPercent;
  if (nearFullAtPercent > fullAtPercent) {
    mismatch(
      root,
      ['capacity', 'nearFullAtPercent'],
      `at most fullAtPercent (${fullAtPercent})`,
      nearFullAtPercent,
    );
  }
  return {
    cpus,
    memoryBytes: size(root, ['capacity', 'memory'], capacity.memory, limits.minMemoryBytes),
    diskBytes: size(root, ['capacity', 'disk'], capacity.disk, limits.minDiskBytes),
    diskClass: capacity.diskClass ?? defaultDeviceClass,
    nearFullAtPercent,
    fullAtPercent,
    overcommitRatio: capacity.overcommitRatio ?? null,
  };
}

/** A bare number is bytes, so one below `leastBytes` has lost its unit. 0 offers nothing. */
function size(
  root: Place,
  path: Path,
  found: string | number | undefined,
  leastBytes: number,
): number | null {
  if (found === undefined) return null;
  const isBare = /^\s*0*[1-9]\d*\s*$/.test(String(found));
  return sizeAt(root.at(path), { minBytes: isBare ? leastBytes : 0 }) ?? null;
}

function name(root: Place, path: Path, found: string, rule = labelRule): string {
  if (!rule.allows(found)) mismatch(root, path, rule.syntax, found);
  return found;
}
