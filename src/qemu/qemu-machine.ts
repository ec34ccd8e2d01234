// The `GuestMachine` for QEMU: chooses the accelerator, reports this host's capabilities, and prepares what a start
// needs besides the command line.

import { join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { unmetCpu } from '../model/cpu/cpu.ts';
import { aboutVm, HoldfastError } from '../model/errors.ts';
import type { HostCapabilities } from '../model/vm/capabilities.ts';
import { settlesWithin } from '../ports/clock.ts';
import type { GuestLaunch } from '../ports/guests.ts';
import type { LayerFormat } from '../ports/hypervisor/disk-layers.ts';
import { failureCacheMs, probeAccelerator } from './accelerator.ts';
import { type BootImage, commandLine } from './command-line.ts';
import type { Accelerator } from './devices/cpu.ts';
import { installedFirmware } from './devices/firmware.ts';
import { checkNics } from './devices/nic-problems.ts';
import { writeSeed } from './devices/seed.ts';
import { seedFiles } from './devices/seed-files.ts';
import { canUseVhost } from './devices/vhost.ts';
import type { DriverEnvironment } from './environment.ts';
import type { GuestCommand, GuestMachine, MachineFacts } from './guest-machine.ts';
import { jailedCommand } from './jail/jailed-command.ts';
import { Jailer, type JailSettings } from './jail/jailer.ts';
import { createLayerFormat } from './layers/layer-format.ts';
import type { MachineLaunch } from './machine-launch.ts';
import { featuresBeyond } from './migration/guest-cpu.ts';
import { queryFacts } from './migration/machine-state.ts';
import { BridgeWatch } from './network/bridge-watch.ts';
import { PacketFilter } from './network/filter/packet-filter.ts';
import { type BridgedGuest, GuestNetworks } from './network/guest-networks.ts';
import { vmsWithProcesses } from './processes.ts';
import { type QemuFeatures, qemuFeatures } from './qemu-features.ts';
import type { RunFiles } from './run-files.ts';

export interface QemuMachineOptions
  extends Pick<DriverEnvironment, 'host' | 'runDir' | 'clock' | 'log' | 'guardPath'> {
  readonly bootImages: Readonly<Record<string, BootImage>>;
  /** Default: KVM if a test guest boots in it, else TCG. */
  readonly accelerator?: Accelerator;
  readonly qemuPath?: string;
  readonly jail?: JailSettings;
}

/** How long running guests wait for QEMU's features. If they are not cached, they may arrive after the start. */
const featuresAtRestartMs = 200;
/** QEMU may be installed or upgraded while the daemon runs. */
const featuresRefreshMs = 60_000;

type Start = Parameters<GuestMachine['commandLine']>;

export class QemuMachine implements GuestMachine {
  readonly program: string;
  readonly hasAgentPort = true;
  readonly canEncrypt = true;
  readonly facts = queryFacts;
  readonly layerFormat: LayerFormat;
  readonly packetFilter: PacketFilter;
  readonly #options: QemuMachineOptions;
  readonly #bridges: BridgeWatch;
  readonly #networks: GuestNetworks;
  readonly #jailer: Jailer;
  #accelerator: Accelerator;
  #fallback: Pick<HostCapabilities, 'fallbackReason' | 'kvmDevice'> = {};
  #features: Pick<HostCapabilities, keyof QemuFeatures & keyof HostCapabilities> = {
    machineTypes: [],
    cpuModels: [],
  };
  #hostCpuFeatures: readonly string[] = [];
  #firmware = installedFirmware();
  #featuresProblem: string | null = null;

  private constructor(options: QemuMachineOptions, bridges: BridgeWatch) {
    this.#options = options;
    this.#bridges = bridges;
    this.#networks = new GuestNetworks(bridges, options.clock);
    this.packetFilter = new PacketFilter(resolve(options.runDir), options.log);
    this.#jailer = new Jailer(options.guardPath, options.jail ?? {}, options.log);
    this.program = options.qemuPath ?? 'qemu-system-x86_64';
    this.#accelerator = options.accelerator ?? 'tcg';
    const { jail = {} } = options;
    this.layerFormat = createLayerFormat({
      ...options,
      program: this.program,
      jail: async () => ((await this.#jailer.isUsed()) ? jail : null),
    });
  }

  /** The run directory must exist. */
  static async open(options: QemuMachineOptions): Promise<QemuMachine> {
    const { runDir, clock, log } = options;
    const bridges = await BridgeWatch.shared();
    if (bridges.problem !== null) log.warn(`this host offers no bridges: ${bridges.problem}`);
    const machine = new QemuMachine(options, bridges);
    const guestsRun = async (): Promise<boolean> =>
      (await vmsWithProcesses(resolve(runDir))).size > 0;
    if (options.accelerator === undefined) await machine.#chooseAccelerator(guestsRun);
    const known = machine.#watchFeatures();
    if (!(await settlesWithin(clock, featuresAtRestartMs, known)) && !(await guestsRun()))
      await known;
    return machine;
  }

  get accelerator(): Accelerator {
    return this.#accelerator;
  }

  capabilities(): HostCapabilities {
    const { bridges } = this.#bridges;
    const { faults } = this.#networks;
    return {
      accelerator: this.#accelerator,
      ...this.#fallback,
      bridges: bridges.map(({ name }) => name).sort(),
      bridgeMtus: Object.fromEntries(bridges.map(({ name, mtu }) => [name, mtu])),
      vlanBridges: bridges.flatMap(({ name, filtersVlans }) => (filtersVlans ? [name] : [])).sort(),
      ...(faults.length > 0 && { networkFaults: faults }),
      ...(this.packetFilter.isSupported && { hasPacketFilter: true }),
      ...this.#features,
      ...this.#firmware,
    };
  }

  watchNetworks(guests: () => readonly BridgedGuest[]): void {
    this.#bridges.listen(() => this.#networks.check(guests()));
  }

  async surplusCpuFeatures(facts: MachineFacts | undefined): Promise<string[]> {
    if (facts?.hostCpu === undefined) return [];
    await this.#readFeatures(); // QEMU may have been upgraded a moment ago
    return featuresBeyond(this.#hostCpuFeatures, facts.hostCpu.features);
  }

  async prepare(launch: GuestLaunch, files: RunFiles): Promise<void> {
    const { host } = this.#options;
    this.#checkHardware(launch);
    await checkNics(launch, files, host);
    if (launch.cloudInit === undefined) return;
    await writeSeed(files, seedFiles(launch, launch.cloudInit)).catch((error: Error) => {
      const text = `its cloud-init seed cannot be made on ${host}: ${error.message}`;
      throw new HoldfastError('path-unusable', aboutVm(launch.name, text), { cause: error });
    });
  }

  async commandLine(...[launch, files, image, kinds]: Start): Promise<string[]> {
    return commandLine(await this.#onThisHost(launch), files, this.#accelerator, image, kinds);
  }

  async jailedCommand(...[launch, files, image, kinds]: Start): Promise<GuestCommand | null> {
    if (!(await this.#jailer.isUsed())) return null;
    const { program, accelerator } = this;
    const machine = { ...this.#options, settings: this.#options.jail ?? {}, program, accelerator };
    return jailedCommand(machine, await this.#onThisHost(launch), files, image, kinds);
  }

  async #onThisHost(launch: MachineLaunch): Promise<MachineLaunch> {
    const { qemuVersion } = this.#features;
    return { ...launch, qemuVersion, hasVhost: await canUseVhost(this.#accelerator) };
  }

  /** While the features are unknown, QEMU itself decides. */
  #checkHardware({ name, hardware }: GuestLaunch): void {
    const { machineTypes } = this.#features;
    if (hardware === undefined || machineTypes.length === 0) return;
    const { host } = this.#options;
    if (!machineTypes.includes(hardware.machineType)) {
      const text = `VM ${name} needs machine type ${hardware.machineType}; ${host} has ${machineTypes.join(', ')}`;
      throw new HoldfastError('path-unusable', text);
    }
    const unmet = unmetCpu(hardware, this.#features);
    if (unmet !== null)
      throw new HoldfastError('path-unusable', aboutVm(name, `${host} has no ${unmet}`));
  }

  async #chooseAccelerator(guestsRun?: () => Promise<boolean>): Promise<void> {
    const { runDir, clock, log, bootImages } = this.#options;
    const { accelerator, reason, ...device } = await probeAccelerator({
      qemu: this.program,
      kernel: Object.values(bootImages)[0]?.kernel ?? null,
      clock,
      log,
      file: join(runDir, 'accelerator.json'),
      ...(guestsRun === undefined ? {} : { guestsRun }),
    });
    this.#accelerator = accelerator;
    this.#fallback = accelerator === 'tcg' ? { fallbackReason: reason, ...device } : {};
    log.info(`guests run with ${accelerator}: ${reason}`, { accelerator });
    if (accelerator === 'kvm') return;
    // KVM may have failed by chance, such as on a machine that was busy just then.
    clock.after(failureCacheMs, () => {
      this.#chooseAccelerator()
        .then(() => this.#readFeatures())
        .catch((error: unknown) => log.warn(`cannot probe KVM again: ${String(error)}`));
    });
  }

  /** Resolves after the first attempt to read them. */
  async #watchFeatures(): Promise<void> {
    this.#firmware = installedFirmware();
    await Promise.all([this.#readFeatures(), this.packetFilter.probe()]);
    setTimeout(() => void this.#watchFeatures(), featuresRefreshMs).unref();
  }

  async #readFeatures(): Promise<void> {
    const { runDir, log } = this.#options;
    try {
      const cacheFile = join(runDir, '.qemu-features');
      const { hostCpuFeatures, ...features } = await qemuFeatures(
        this.program,
        this.#accelerator,
        cacheFile,
      );
      // The driver compares capabilities very often, which is cheap while the lists are the same objects.
      if (!isDeepStrictEqual(features, this.#features)) this.#features = features;
      this.#hostCpuFeatures = hostCpuFeatures;
      this.#featuresProblem = null;
    } catch (error) {
      const { message } = error as Error;
      if (message !== this.#featuresProblem) {
        log.warn(`QEMU's machine types and CPU models are unknown: ${message}`);
      }
      this.#featuresProblem = message;
    }
  }
}
