// What a host has found out about its machine. It publishes that as a cluster setting, so the other hosts still have it
// when the host is down, and the host itself when a drive is gone.

import { mainDeviceName } from '../device.ts';

export type Drive = {
  /** The kernel's name for it. */
  readonly name: string;
  readonly model: string | null;
  readonly serial: string | null;
};

export type DriveModel = Readonly<Record<'model' | 'firmware' | 'writeCache', string | null>>;

export type Installed = {
  readonly os: string | null;
  readonly kernel: string;
  readonly qemu: string | null;
  readonly node: string;
  readonly configFile: string;
  readonly dataDir: string;
};

export type SystemRecord = Installed & {
  /** The release of Holdfast. */
  readonly version: string | null;
  /** Milliseconds since 1970, like the next. */
  readonly bootedAt: number;
  readonly daemonStartedAt: number;
  /** By `main`, or by the id of a data device: a new drive at the same path inherits nothing. */
  readonly drives: Readonly<Record<string, readonly Drive[]>>;
};

/** The key in `drives`; null for a data device that was never read. */
export function driveKeyOf({ name, store }: { name: string; store: string | null }): string | null {
  return name === mainDeviceName ? name : store;
}
