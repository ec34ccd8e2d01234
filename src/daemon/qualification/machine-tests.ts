// The `MachineTests` port of a real host.

import { lookup } from 'node:dns/promises';
import { access, constants, open, readdir, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { parseAddress } from '../../model/address.ts';
import { mainDeviceName } from '../../model/device.ts';
import { ifMissing } from '../../model/errors.ts';
import { isJson } from '../../model/primitives/is-json.ts';
import { smallFile, syncFolder } from '../../platform/disk/durable-file.ts';
import { bootId } from '../../platform/linux/boot-id.ts';
import { driveModelOf } from '../../platform/linux/drives.ts';
import { runTool, type ToolError } from '../../platform/tool.ts';
import { identityFile } from '../../ports/device.ts';
import type { DoctorFinding, MachineTests, Route, TestFile } from '../../ports/machine-tests.ts';
import { type HostConfig, statePaths } from '../config.ts';
import { probeTcp } from '../doctor/tcp-probe.ts';
import { readMachineNetwork, routeTo } from '../setup/machine-network.ts';
import { readHardware } from './hardware.ts';
import { measureFolder, measureProcessor } from './speeds.ts';

/** No file of a user has such a name. It is not hidden, so that `rm *` empties a store. */
const [prefix, suffix] = ['qualify-', '.holdfast-temporary'];
const doctorLimitMs = 900_000;
const handshakes = 5;

const nameOf = (run: string): string => prefix + encodeURIComponent(run) + suffix;

export function machineTests(
  config: Pick<HostConfig, 'file' | 'dataDir' | 'devices'>,
): MachineTests {
  const { store, qualifications } = statePaths(config.dataDir);
  const dataFolders = config.devices.map(({ path }) => path);
  const places = [config.dataDir, store, ...dataFolders];

  /** An empty mount point is on another drive. */
  async function folderOf(device: string): Promise<string> {
    if (device === mainDeviceName) return store;
    if (!dataFolders.includes(device)) throw new Error(`${device} is no device of this host`);
    await access(join(device, identityFile));
    return device;
  }

  return {
    bootId: bootId(),
    reports: smallFile(qualifications),
    hardware: readHardware,
    modelOf: (drive) => driveModelOf(drive),
    doctor: () => runDoctor(resolve(config.file)),
    measureProcessor,
    measureDevice: async (device) => measureFolder(await folderOf(device)),
    route,
    openFile: async (run, device, create) => openFile(await folderOf(device), nameOf(run), create),
    repositoryPath: (run) => join(config.dataDir, nameOf(run)),
    async leftovers() {
      const names = await Promise.all(places.map((place) => readdir(place).catch(() => [])));
      const own = names.flat().filter((name) => name.startsWith(prefix) && name.endsWith(suffix));
      return [...new Set(own)].map((name) => name.slice(prefix.length, -suffix.length));
    },
    async remove(run) {
      const paths = places.map((place) => join(place, nameOf(run)));
      await Promise.all(paths.map((path) => rm(path, { recursive: true, force: true })));
    },
  };
}

/** In a process of its own, because its checks block and may hang. */
async function runDoctor(configFile: string): Promise<readonly DoctorFinding[]> {
  const args = [process.argv[1] ?? '', 'doctor', '--json', '--config', configFile];
  const options = { env: process.env, timeoutMs: doctorLimitMs };
  // Its status is not 0 if a check fails.
  const printed = await runTool(process.execPath, args, options).catch((error: ToolError) => {
    if (isJson(error.stdout)) return error.stdout;
    throw error;
  });
  const { checks } = JSON.parse(printed) as { checks?: DoctorFinding[] };
  if (checks === undefined) throw new Error('doctor has printed no result');
  return checks;
}

async function route(text: string): Promise<Route | null> {
  const address = parseAddress(text);
  const target = address && (await lookup(address.host).catch(() => null));
  if (!address || !target) return null;
  const found = await routeTo(await readMachineNetwork(), target.address);
  if (found === null) return null;
  const handshake = await probeTcp(address, handshakes);
  const roundTripMs =
    handshake.outcome === 'accepted'
      ? Math.min(handshake.roundTripMs, await quickestPingMs(target.address))
      : null;
  return { ip: target.address, mtu: found.mtu, roundTripMs };
}

/** The time of a handshake includes the delays of a busy daemon, and that of a ping does not. Infinity: none was answered. */
async function quickestPingMs(ip: string): Promise<number> {
  const args = ['-n', '-q', '-A', '-c', `${handshakes}`, '-w', '2', '--', ip];
  const said = await runTool('ping', args).catch(() => '');
  return Number(/min\/avg\S* = ([\d.]+)\//.exec(said)?.[1] ?? Infinity);
}

async function openFile(folder: string, name: string, create: boolean): Promise<TestFile | null> {
  const flags = create ? constants.O_RDWR | constants.O_CREAT : constants.O_RDONLY;
  const file = await open(join(folder, name), flags, 0o600).catch(ifMissing(null));
  if (file === null) return null;
  try {
    if (create) await file.sync().then(() => syncFolder(folder));
  } catch (error) {
    await file.close();
    throw error;
  }
  return {
    async write(offset, bytes) {
      const { bytesWritten } = await file.write(bytes, 0, bytes.length, offset);
      if (bytesWritten < bytes.length) throw new Error(`a write to ${folder} was cut short`);
    },
    read: async (offset, length) =>
      (await file.read(new Uint8Array(length), 0, length, offset)).buffer,
    sync: () => file.datasync(),
    close: () => file.close(),
  };
}
