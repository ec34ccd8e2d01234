// The artifacts of a running daemon. It adopts guests and serves storage without any of them, so they are built in the
// background: a restart never spends the lease of running guests on a compiler. Only the start of a guest waits.

import { existsSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { HoldfastError } from '../../model/errors.ts';
import type { Clock } from '../../ports/clock.ts';
import { settlesWithin } from '../../ports/clock.ts';
import type { GuestDriver } from '../../ports/guests.ts';
import type { Log } from '../../ports/log.ts';
import type { BootImage } from '../../qemu/command-line.ts';
import { vmsWithProcesses } from '../../qemu/processes.ts';
import type { HostConfig } from '../config.ts';
import { type Artifact, isOfCachedGuest, locate } from './artifacts.ts';
import { assertInstalled } from './prerequisites.ts';
import type { ArtifactName } from './recipes.ts';

/** How long a host without guests waits for its kernel, with which it tests KVM. */
const kernelWaitMs = 30_000;

export interface HostArtifacts {
  readonly guardPath: string;
  readonly processGuestPath: string;
  readonly bootImages: Readonly<Record<string, BootImage>>;
  /** Returns a driver whose starts wait for the builds, and fail with the reason if something is missing. */
  gate(driver: GuestDriver): GuestDriver;
}

/** Never rejects for a missing artifact or program: the host is still useful for storage and quorums. */
export async function openHostArtifacts(
  config: HostConfig,
  clock: Clock,
  log: Log,
): Promise<HostArtifacts> {
  const isQemu = config.hypervisor.driver !== 'process';
  const guard = locateOrFailLater('guard');
  const processGuest = isQemu ? null : locateOrFailLater('process-guest');
  const progress = (line: string): void => log.info(line);
  const prepare = async (): Promise<void> => {
    const needs = [...guard.needs(), ...(processGuest?.needs() ?? ['qemu-system-x86_64'])];
    assertInstalled(`To run VMs, ${config.name}`, needs);
    await Promise.all([guard.ensure(progress), processGuest?.ensure(progress)]);
  };
  if (config.kind !== 'witness') prepare().catch((error: unknown) => log.warn(withHint(error)));
  const ready = (): Promise<void> =>
    prepare().catch((cause: unknown) => {
      // In the message, because events and the reasons of HA have no hint.
      throw new HoldfastError('path-unusable', withHint(cause), { cause });
    });
  return {
    guardPath: join(guard.folder, 'guard'),
    processGuestPath: join(processGuest?.folder ?? '', 'process-guest'),
    bootImages: await bootImages(config, clock, log),
    gate: (driver) => ({
      get accelerator() {
        return driver.accelerator;
      },
      pathProblem: (path) => driver.pathProblem(path),
      pathHead: (path) => driver.pathHead(path),
      isPathDrained: (path) => driver.isPathDrained(path),
      pathIdentity: (path) => driver.pathIdentity(path),
      async pathLock(path) {
        await ready().catch(() => undefined); // a start reports that
        return driver.pathLock(path);
      },
      ...(driver.targetFiles && { targetFiles: driver.targetFiles }),
      ...(driver.layerFormat && { layerFormat: driver.layerFormat }),
      ...(driver.passthrough && { passthrough: driver.passthrough }),
      ...(driver.reviewNodes && { reviewNodes: driver.reviewNodes }),
      bootProblem: (boot) => driver.bootProblem(boot),
      recover: () => driver.recover(),
      capabilities: () => driver.capabilities(),
      capacity: () => driver.capacity(),
      ruleCounts: async () => (await driver.ruleCounts?.()) ?? {},
      async start(launch) {
        await ready();
        return driver.start(launch);
      },
      async startIncoming(launch, request) {
        await ready();
        if (driver.startIncoming !== undefined) return driver.startIncoming(launch, request);
        throw new HoldfastError('conflict', `${config.name} cannot receive migrating guests`);
      },
      async startFromSavedMemory(launch, from) {
        await ready();
        if (driver.startFromSavedMemory !== undefined)
          return driver.startFromSavedMemory(launch, from);
        throw new HoldfastError('conflict', `${config.name} cannot resume guests`);
      },
    }),
  };
}

function locateOrFailLater(name: ArtifactName): Artifact {
  try {
    return locate(name);
  } catch (error) {
    return { folder: '', needs: () => [], ensure: () => Promise.reject(error) };
  }
}

function withHint(error: unknown): string {
  return error instanceof HoldfastError ? `${error.message} ${error.hint}`.trim() : String(error);
}

/** The configured images. If one names the built-in guest in a cache that was cleared, that is built again. */
async function bootImages(
  config: HostConfig,
  clock: Clock,
  log: Log,
): Promise<Record<string, BootImage>> {
  let guest = null as Artifact | null;
  const restored = (file: string): string => {
    if (!isOfCachedGuest(file) || existsSync(file)) return file;
    guest ??= locateOrFailLater('guest');
    return guest.folder === '' ? file : join(guest.folder, basename(file));
  };
  const images = Object.entries(config.hypervisor.images).map(
    ([name, { kernel, initrd, append }]): [string, BootImage] => [
      name,
      {
        kernel: restored(kernel),
        append,
        ...(initrd === null ? {} : { initrd: restored(initrd) }),
      },
    ],
  );
  if (guest !== null && config.kind !== 'witness') {
    const built = guest
      .ensure((line) => log.info(line))
      .catch((error: unknown) => log.warn(withHint(error)));
    if ((await vmsWithProcesses(resolve(config.runDir))).size === 0) {
      await settlesWithin(clock, kernelWaitMs, built);
    }
  }
  return Object.fromEntries(images);
}
