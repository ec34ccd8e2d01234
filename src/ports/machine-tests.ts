// The port through which a qualification examines the host's machine. Devices are named as the store names them. A call on
// a device may hang, as the device does.

import type { Drive, DriveModel } from '../model/monitoring/host-system.ts';
import type { SmallFile } from './small-file.ts';

export interface Hardware {
  readonly machine: string | null;
  readonly firmware: string | null;
  readonly processor: string | null;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly cards: readonly string[];
}

export interface DoctorFinding {
  readonly check: string;
  /** `failed`: the host cannot do its work. `warning`: it can, with a drawback. */
  readonly status: 'ok' | 'warning' | 'failed' | 'skipped';
  readonly text: string;
  /** What to do, with the command in backticks; null if there is nothing to do. */
  readonly fix: string | null;
  readonly cause?: string;
}

export interface DeviceSpeed {
  readonly writeBytesPerSecond: number;
  readonly readBytesPerSecond: number;
  readonly writesPerSecond: number;
  readonly flushMs: number;
  readonly longestFlushMs: number;
}

export interface Route {
  readonly ip: string;
  readonly mtu: number;
  /** Null: the port does not answer. */
  readonly roundTripMs: number | null;
}

export interface TestFile {
  write(offset: number, bytes: Uint8Array): Promise<void>;
  /** What lies beyond the end reads as zeros. */
  read(offset: number, length: number): Promise<Uint8Array>;
  sync(): Promise<void>;
  close(): Promise<void>;
}

export interface MachineTests {
  readonly bootId: string;
  /** For the reports of the runs that this host has led. */
  readonly reports: SmallFile;
  hardware(): Promise<Hardware>;
  modelOf(drive: Drive): Promise<DriveModel>;
  doctor(): Promise<readonly DoctorFinding[]>;
  /** The bytes that one core compresses in a second. */
  measureProcessor(): Promise<number>;
  /** Takes a few seconds and up to 256 MiB, and leaves no file. */
  measureDevice(device: string): Promise<DeviceSpeed>;
  /** To the address and port of a member; null if there is none. */
  route(address: string): Promise<Route | null>;
  /** The run's one file on a device. With `create`, its name is durable when this resolves. Null: the device is mounted,
   * and has no such file. */
  openFile(run: string, device: string, create: boolean): Promise<TestFile | null>;
  /** Where the run may create a backup repository. */
  repositoryPath(run: string): string;
  /** The runs that have files or a repository here. */
  leftovers(): Promise<readonly string[]>;
  remove(run: string): Promise<void>;
}
