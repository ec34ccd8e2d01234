// The program that runs a guest, as the driver sees it. Like QEMU, it speaks QMP and has a heartbeat port.

import type { HostCapabilities } from '../model/vm/capabilities.ts';
import type { GuestLaunch } from '../ports/guests.ts';
import type { LayerFormat } from '../ports/hypervisor/disk-layers.ts';
import type { BootImage } from './command-line.ts';
import type { MachineLaunch, StartedMachine } from './machine-launch.ts';
import type { PacketFilter } from './network/filter/packet-filter.ts';
import type { BridgedGuest } from './network/guest-networks.ts';
import type { PathKind } from './path-kind.ts';
import type { QmpClient } from './qmp/qmp.ts';
import type { RunFiles } from './run-files.ts';

export interface GuestCommand {
  /** The guard's options that confine the guest; none if it is not jailed. */
  readonly jailOptions: readonly string[];
  /** The program's arguments. */
  readonly argv: readonly string[];
  /** The files that the guard opens for each disk at a path, by the disk's name. */
  readonly diskFiles?: ReadonlyMap<string, readonly string[]>;
}

/** Release 0.3.0 writes and compares only `hostProcessor`. */
export interface CpuFacts {
  readonly cpuVendor?: string;
  /** For the model `host`: the guest's CPUID features, and under KVM its family and model. */
  readonly hostCpu?: { readonly features: readonly string[]; readonly generation: string };
  /** For the model `host`: a digest of all of QEMU's properties, which differs between its versions. */
  readonly hostProcessor?: string;
}

/** What only a running QEMU knows. */
export interface MachineFacts extends CpuFacts {
  /** Never an alias such as `q35`. */
  readonly machineType: string;
  readonly ramBytes: number;
}

export interface GuestMachine {
  /** Name of the accelerator, shown to users. */
  readonly accelerator: string;
  readonly program: string;
  /** Whether the machine has a port for the QEMU guest agent. */
  readonly hasAgentPort: boolean;
  /** Whether it has QEMU's commands for an encrypted migration, and listens for one only when it is told to. */
  readonly canEncrypt?: true;
  /** Absent: its guests can have no layers. */
  readonly layerFormat?: LayerFormat;
  /** Absent: its guests have no cards. */
  readonly packetFilter?: PacketFilter;
  /** Absent: the machine offers no bridges, machine types or CPU models. */
  capabilities?(): HostCapabilities;
  /** Keeps these guests on their bridges from now on. */
  watchNetworks?(guests: () => readonly BridgedGuest[]): void;
  /** Asks a running machine for what a migration's target must reproduce. */
  facts?(qmp: QmpClient, started: StartedMachine): Promise<MachineFacts>;
  /** The features of this host's processor that a guest with these facts must not gain. */
  surplusCpuFeatures?(facts: MachineFacts | undefined): Promise<string[]>;
  /** Checks that the host has what the guest needs, and writes the files that the command line names. No earlier guest
   * of the VM is left on this host by then. */
  prepare?(launch: GuestLaunch, files: RunFiles): Promise<void>;
  /** Returns the program's arguments, which must include `qmpChardev`. `image` is null to boot from a device; `kinds`
   * tells for each disk's path whether a file or a device lies there. */
  commandLine(
    launch: MachineLaunch,
    files: RunFiles,
    image: BootImage | null,
    kinds: ReadonlyMap<string, PathKind>,
  ): string[] | Promise<string[]>;
  /** Takes the place of `commandLine`, unless it resolves with null because this host does not jail its guests. */
  jailedCommand?(...start: Parameters<GuestMachine['commandLine']>): Promise<GuestCommand | null>;
}
