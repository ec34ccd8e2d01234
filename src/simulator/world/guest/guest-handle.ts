// One daemon process's handle on a simulated guest. The guest outlives the daemon, and calls from a dead daemon have no
// effect.

import { HoldfastError } from '../../../model/errors.ts';
import type { DiskIo } from '../../../model/monitoring/disk-io.ts';
import type { PassedDevice } from '../../../model/passthrough/requests.ts';
import type { CopyBeforeWrite } from '../../../ports/capture/copy-before-write.ts';
import type { DirtyBitmaps } from '../../../ports/capture/dirty-bitmaps.ts';
import type {
  DiskActivity,
  Guest,
  GuestDiskSizes,
  GuestEvent,
  ServedDisk,
} from '../../../ports/guests.ts';
import type { BlockCopy } from '../../../ports/hypervisor/block-copy.ts';
import type { DiskHotplug } from '../../../ports/hypervisor/disk-hotplug.ts';
import type { GuestLayers } from '../../../ports/hypervisor/disk-layers.ts';
import type { GuestAgent } from '../../../ports/hypervisor/guest-agent.ts';
import type {
  GuestUsage,
  IncomingMigration,
  MachineState,
  OutgoingMigration,
  OutgoingRequest,
} from '../../../ports/hypervisor/migration.ts';
import type { GuestChecker } from '../../../ports/hypervisor/service-checks.ts';
import { Stalls } from '../../../ports/hypervisor/stalls.ts';
import type { Process } from '../process.ts';
import type { VirtualGuest } from './guest.ts';

/** As in the QEMU driver. */
const watchdogMemoryMs = 120_000;
const killTimeoutMs = 20_000;

/** How a handle takes part in migrations. */
interface Streams {
  readonly receiver?: IncomingMigration;
  send(guest: VirtualGuest, request: OutgoingRequest): OutgoingMigration;
  save(to: ServedDisk): OutgoingMigration;
}

export class GuestHandle implements Guest {
  readonly #guest: VirtualGuest;
  readonly #daemon: Process;
  readonly #streams: Streams;
  readonly foundDeadlineMs: number;
  readonly wasMigrating: boolean;
  readonly wasPoweredOff: boolean;
  readonly stalls: Stalls;
  isWatchdogOff = false;
  #onEvent: ((event: GuestEvent) => void) | null = null;

  constructor(guest: VirtualGuest, daemon: Process, streams: Streams) {
    this.#streams = streams;
    this.#guest = guest;
    this.#daemon = daemon;
    this.stalls = new Stalls(daemon);
    this.foundDeadlineMs = guest.deadlineMs;
    this.wasMigrating = !guest.isIncoming && (guest.isSwitching || guest.isSaving);
    this.wasPoweredOff = guest.isSwitchedOff;
  }

  get memoryBytes(): number {
    return this.#guest.memoryBytes;
  }

  get vm() {
    return this.#guest.vm;
  }

  get name() {
    return this.#guest.name;
  }

  get epoch() {
    return this.#guest.epoch;
  }

  /** A process that the kernel keeps a request of has not exited. */
  get state() {
    const { state, paths } = this.#guest;
    return state === 'exited' && paths.client.hasKeptRequests ? 'running' : state;
  }

  get disks() {
    return [...this.#guest.diskNames, ...this.#guest.idleObjects];
  }

  get devices() {
    return this.#guest.devices.port(this.#daemon);
  }

  get passedDevices(): readonly PassedDevice[] {
    return this.#guest.passed.listed;
  }

  get qemuVersion(): string | null {
    return this.#guest.qemuVersion;
  }

  get endsAtDeadline(): boolean {
    return this.#guest.passed.endsAtDeadline;
  }

  get hasSentHeartbeat() {
    return this.#guest.wasHeard;
  }

  readonly hasAgentStopped = false;

  get agent(): GuestAgent | undefined {
    return this.#guest.os.agentSeenBy(this.#daemon, this.stalls);
  }

  get thawProblem(): string | null {
    return this.#guest.os.thawProblem;
  }

  readonly checker: GuestChecker = {
    run: async () =>
      this.#guest.isServing ? { kind: 'passed' } : { kind: 'failed', why: 'no answer' },
  };

  async pathActivity(): Promise<DiskActivity | null> {
    return this.#daemon.isAlive ? this.#guest.pathActivity : null;
  }

  async diskIo(): Promise<DiskIo[] | null> {
    return this.#daemon.isAlive && this.state === 'running' ? this.#guest.diskIo() : null;
  }

  async usage(): Promise<GuestUsage | null> {
    return this.#daemon.isAlive && this.state !== 'exited' ? this.#guest.usage() : null;
  }

  async begin(): Promise<void> {
    if (this.#daemon.isAlive) this.#guest.begin();
  }

  extend(deadlineMs: number): void {
    if (this.#daemon.isAlive) this.#guest.extend(deadlineMs);
  }

  async extendAndConfirm(deadlineMs: number): Promise<void> {
    this.extend(deadlineMs);
    const { state } = this;
    if (state !== 'running') throw new HoldfastError('not-running', `its guest is ${state}`);
  }

  async pause(): Promise<void> {
    if (this.#daemon.isAlive) this.#guest.pause();
  }

  async resume(deadlineMs: number): Promise<void> {
    if (this.#daemon.isAlive) this.#guest.resume(deadlineMs);
  }

  async powerDown(): Promise<void> {
    if (this.#daemon.isAlive) this.#guest.powerDown();
  }

  async expectRestart(isExpected: boolean): Promise<void> {
    if (!this.#daemon.isAlive) return;
    this.#guest.restarts = isExpected;
    this.#guest.isWantedDown = true;
  }

  /** A simulated guest has neither firmware nor a CD-ROM drive: these two change nothing that is modelled. */
  async reset(): Promise<void> {}

  async setCdromEjected(): Promise<void> {}

  attachDisk(disk: ServedDisk): Promise<void> {
    return this.#daemon.isAlive ? this.#guest.attachDisk(disk) : new Promise(() => {});
  }

  async powerOff(): Promise<void> {
    if (this.#daemon.isAlive) this.#stoppable().switchOff();
    if (this.#guest.paths.client.hasKeptRequests) await this.#requestsEnded();
  }

  async notePowerOff(): Promise<void> {
    if (this.#daemon.isAlive && this.#guest.state === 'exited') this.#guest.switchOff();
  }

  async kill(): Promise<void> {
    if (!this.#daemon.isAlive) return;
    const guest = this.#stoppable();
    if (guest.state !== 'exited' && !guest.isIncoming) guest.killedWhile = guest.state;
    if (guest.paths.client.hasKeptRequests) {
      guest.beginKill();
      await this.#requestsEnded();
    }
    guest.kill();
  }

  #requestsEnded(): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const limit = this.#daemon.after(killTimeoutMs, () => reject(this.#doesNotExit()));
    this.#afterRequests(() => {
      limit.cancel();
      resolve();
    });
    return promise;
  }

  #afterRequests(then: () => void): void {
    this.#guest.paths.client.afterRequests(() => this.#daemon.receive(then));
  }

  get isDrained(): boolean {
    return !this.#guest.paths.client.isOrphaned;
  }

  get fencedDisks(): readonly string[] {
    return this.#guest.paths.fencedDisks;
  }

  #stoppable(): VirtualGuest {
    if (!this.#guest.isUnstoppable) return this.#guest;
    throw this.#doesNotExit();
  }

  #doesNotExit(): HoldfastError {
    return new HoldfastError('timeout', `the process of ${this.name} does not exit`);
  }

  get diskSizes(): GuestDiskSizes {
    return this.#guest.diskSizes.seenBy(this.#daemon);
  }

  get blockCopy(): BlockCopy {
    const sizeOf = (disk: string) => this.#guest.diskSizes.sizeOf(disk);
    return this.#guest.blockCopy.seenBy(this.#daemon, sizeOf);
  }

  get layers(): GuestLayers {
    return this.#guest.layers.seenBy(this.#daemon);
  }

  get copyBeforeWrite(): CopyBeforeWrite {
    return this.#guest.filters.seenBy(this.#daemon);
  }

  get bitmaps(): DirtyBitmaps {
    return this.#guest.bitmaps.seenBy(this.#daemon);
  }

  get hotplug(): DiskHotplug {
    return this.#guest.hotplug.seenBy(this.#daemon);
  }

  get incoming(): IncomingMigration | null {
    return this.#guest.isIncoming ? (this.#streams.receiver ?? null) : null;
  }

  async machineState(): Promise<MachineState> {
    this.#refuseWithDevices();
    return this.#guest.hardware;
  }

  #refuseWithDevices(): void {
    if (this.#guest.passed.slots.length === 0) return;
    throw new HoldfastError('conflict', `VM ${this.name} has a PCI or USB device of its host`);
  }

  async migrate(request: OutgoingRequest): Promise<OutgoingMigration> {
    this.#refuseWithDevices();
    return this.#daemon.isAlive ? this.#streams.send(this.#guest, request) : new Promise(() => {});
  }

  async saveMemory(to: ServedDisk): Promise<OutgoingMigration> {
    this.#refuseWithDevices();
    return this.#daemon.isAlive ? this.#streams.save(to) : new Promise(() => {});
  }

  handle(onEvent: (event: GuestEvent) => void): void {
    if (!this.#daemon.isAlive) return;
    this.#onEvent = onEvent;
    this.#guest.attach(this.#daemon, (event) => {
      if (event.type === 'exited' && this.state !== 'exited')
        return this.#afterRequests(() => onEvent(event));
      if (event.type === 'reset') this.isWatchdogOff = false;
      if (event.type !== 'watchdog' || !this.stalls.mayHaveStarvedWatchdog(watchdogMemoryMs))
        onEvent(event);
      else this.excuseWatchdog();
    });
    this.#guest.os.takeOver(this.#daemon, this.stalls);
    this.#guest.passed.watch(this.#daemon);
  }

  excuseWatchdog(): void {
    this.isWatchdogOff = true;
    this.#onEvent?.({ type: 'faultsChanged' });
  }

  async detach(): Promise<void> {
    if (this.#daemon.isAlive) this.#guest.detach();
  }
}
