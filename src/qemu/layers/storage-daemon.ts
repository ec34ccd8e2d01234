// Opens a chain of layers without a guest, in a qemu-storage-daemon. It dies with the daemon, and is jailed like a guest
// (native/launcher/tool.c): a layer's header could name a file of the host.

import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { lstat, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { installHint } from '../../model/debian-packages.ts';
import { HoldfastError, isError } from '../../model/errors.ts';
import { clusterBytes } from '../../model/qcow2/layer-image.ts';
import { answers } from '../../platform/linux/socket-probe.ts';
import { pause, settlesWithin } from '../../ports/clock.ts';
import type { ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import { chainNodes } from '../devices/layer-nodes.ts';
import type { DriverEnvironment } from '../environment.ts';
import { toolJailOptions } from '../jail/jailed-command.ts';
import type { JailSettings } from '../jail/jailer.ts';
import { QmpClient } from '../qmp/qmp.ts';

const storageDaemonProgram = 'qemu-storage-daemon';

export interface StorageDaemonOptions
  extends Pick<DriverEnvironment, 'runDir' | 'guardPath' | 'clock' | 'log'> {
  /** Null if this host does not jail its guests. */
  jail(): Promise<JailSettings | null>;
}

interface ChainRequest {
  /** The raw base first. */
  readonly chain: readonly ServedObject[];
  readonly isWritable: boolean;
  /** The last layer is only searched and read. QEMU searches one entry of its cache at a time, so these are large. */
  readonly isMerged?: boolean;
  /** Serves the chain over NBD, under this name and the empty one. */
  readonly serve?: { readonly socket: string; readonly exportName: string };
}

const startTimeoutMs = 30_000;
/** QEMU greets when its nodes are open, so its first answer waits for no disk. */
const firstNegotiationMs = 1000;
const connectAgainMs = 10;
const quitMs = 2000;
const firstDescriptor = 3;
export const exportIds = ['named', 'unnamed'] as const;

export class StorageDaemon {
  /** Resolves when the process has exited, with what it has said. */
  readonly exited: Promise<HoldfastError>;
  readonly #options: StorageDaemonOptions;
  readonly #program: string;
  readonly #child: ChildProcess;
  #qmp: QmpClient | null = null;
  #exit: HoldfastError | null = null;

  private constructor(options: StorageDaemonOptions, program: string, args: readonly string[]) {
    this.#program = program;
    this.#options = options;
    // In a session of its own, because Ctrl-C on a daemon in a terminal must not reach it first.
    const child = spawn(options.guardPath, args, {
      stdio: ['ignore', 'ignore', 'pipe'],
      detached: true,
    });
    this.#child = child;
    let said = '';
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      said = (said + text).slice(-2000);
    });
    this.exited = new Promise((resolve) => {
      const ended = (otherwise: string): void => {
        this.#exit ??= failure(program, said, otherwise);
        resolve(this.#exit);
      };
      child.on('error', (error) => ended(error.message));
      child.once('close', (code, signal) => ended(`it has exited (${signal ?? code})`));
    });
  }

  /** Leaves no process and no socket behind if it rejects. */
  static async start(options: StorageDaemonOptions, request: ChainRequest): Promise<StorageDaemon> {
    return StorageDaemon.#launch(options, request, firstNegotiationMs).catch((error: unknown) => {
      // On a busy host, QEMU 7.2's monitor rarely greets an early client and then never answers anyone.
      if (!isError(error, 'timeout')) throw error;
      return StorageDaemon.#launch(options, request);
    });
  }

  static async #launch(
    options: StorageDaemonOptions,
    request: ChainRequest,
    negotiationMs?: number,
  ): Promise<StorageDaemon> {
    const { serve } = request;
    const settings = await options.jail();
    const jail = settings === null ? [] : toolJailOptions(storageDaemonProgram, settings);
    if (serve !== undefined) await removeStale(serve.socket);
    try {
      const argumentsOf = (monitor: string) => [...jail, ...commandOf(request, monitor)];
      return await StorageDaemon.launch(options, storageDaemonProgram, argumentsOf, negotiationMs);
    } catch (error) {
      if (serve !== undefined) await removeStale(serve.socket).catch(() => undefined);
      throw error;
    }
  }

  /** For any program of QEMU's that has a monitor. The arguments are those of `guard --tool`. */
  static async launch(
    options: StorageDaemonOptions,
    program: string,
    argumentsOf: (monitor: string) => readonly string[],
    negotiationMs = startTimeoutMs,
  ): Promise<StorageDaemon> {
    const monitor = join(options.runDir, `.tool-${randomBytes(4).toString('hex')}`);
    const tool = new StorageDaemon(options, program, ['--tool', ...argumentsOf(monitor)]);
    try {
      await tool.#connect(monitor, negotiationMs);
      return tool;
    } catch (error) {
      await tool.stop();
      throw error;
    } finally {
      await rm(monitor, { force: true });
    }
  }

  /** Throws if the process has exited. */
  qmp(): QmpClient {
    if (this.#exit === null && this.#qmp !== null) return this.#qmp;
    throw this.#exit ?? new HoldfastError('internal', `${this.#program} is not connected`);
  }

  /** Resolves when the process has exited. `isGently`: it gets a moment to write what it has cached. */
  async stop(isGently = false): Promise<void> {
    if (isGently) {
      this.#child.kill('SIGTERM');
      await settlesWithin(this.#options.clock, quitMs, this.exited);
    }
    this.#child.kill('SIGKILL');
    await this.exited;
    this.#qmp?.close();
  }

  /** The monitor answers when all nodes are open and the exports are served. */
  async #connect(path: string, negotiationMs: number): Promise<void> {
    const { clock, log } = this.#options;
    const giveUpAtMs = clock.now() + startTimeoutMs;
    const events = { event() {}, closed() {} };
    while (this.#qmp === null) {
      try {
        this.#qmp = await QmpClient.connect(
          path,
          { clock, log, timeoutMs: startTimeoutMs, negotiationMs },
          events,
        );
      } catch (error) {
        await pause(clock, connectAgainMs);
        if (this.#exit !== null) throw this.#exit;
        if (!isError(error, 'timeout') && clock.now() < giveUpAtMs) continue;
        throw new HoldfastError('timeout', `${this.#program} cannot open the disk in time`);
      }
    }
  }
}

function commandOf(
  { chain, isWritable, isMerged, serve }: ChainRequest,
  monitor: string,
): string[] {
  const descriptor = (index: number) => ({ type: 'fd', str: String(firstDescriptor + index) });
  const objects = chain.map(({ name }, index) => {
    return { driver: 'nbd', 'node-name': name, server: descriptor(index), discard: 'unmap' };
  });
  const nodes = chainNodes(objects, isWritable);
  if (isMerged) nodes.push({ ...nodes.pop(), 'l2-cache-entry-size': clusterBytes });
  const option = (name: string, value: object): string[] => [name, JSON.stringify(value)];
  const served = { type: 'nbd', 'node-name': chain.at(-1)?.name, writable: isWritable };
  const exports = (name: string): string[] => [
    ...option('--nbd-server', { addr: descriptor(chain.length + 1) }),
    ...option('--export', { ...served, id: exportIds[0], name }),
    ...option('--export', { ...served, id: exportIds[1], name: '' }),
  ];
  return [
    ...chain.flatMap(({ socket }) => ['--connect', socket]),
    ...['--listen', monitor],
    ...(serve === undefined ? [] : ['--listen', serve.socket]),
    ...['--', storageDaemonProgram],
    ...nodes.flatMap((node) => option('--blockdev', node)),
    ...(serve === undefined ? [] : exports(serve.exportName)),
    ...['--chardev', `socket,id=qmp,fd=${descriptor(chain.length).str},server=on,wait=off`],
    ...['--monitor', 'chardev=qmp'],
  ];
}

function failure(program: string, said: string, otherwise: string): HoldfastError {
  // QEMU repeats the whole option in front of its reason.
  const line = (said.trim().split('\n').at(-1) ?? '').replace(
    /^(jail|qemu-[\w-]+): (--.*\}: )?/,
    '',
  );
  const isMissing = line.startsWith(`cannot start ${program}`);
  const hint = isMissing ? installHint([program]) : '';
  const text = `${program} failed: ${line || otherwise}`;
  return new HoldfastError('disk-error', text, { hint });
}

/** Removes the socket of a process that has ended. Never removes a file, or a socket that answers. */
export async function removeStale(path: string): Promise<void> {
  const stats = await lstat(path).catch(() => null);
  if (stats === null) return;
  if (!stats.isSocket()) throw new HoldfastError('conflict', `${path} exists and is not a socket`);
  if (await answers(path))
    throw new HoldfastError('conflict', `${path} is served by another process`);
  await rm(path, { force: true });
}
