// What a guest's launch record says about the guest.

import type { PassedDevice } from '../../model/passthrough/requests.ts';
import type { MachineSettings } from '../../model/vm/settings/values.ts';
import type { Assignment } from '../machine-launch.ts';
import { endsAtDeadline, toPassedDevice } from '../passthrough/assignments.ts';
import { type LaunchRecord, type Tap } from '../run-files.ts';
import type { LaunchFile } from './launch-file.ts';

export class LaunchFacts {
  protected readonly launch: LaunchFile;

  constructor(launch: LaunchFile) {
    this.launch = launch;
  }

  get memoryBytes(): number {
    return this.launch.record?.memoryBytes ?? 0;
  }

  get settings(): MachineSettings | undefined {
    return this.launch.record?.machine?.settings;
  }

  get bootCpus(): number {
    return this.launch.record?.machine?.cpus ?? 1;
  }

  get homeNodes(): LaunchRecord['homeNodes'] {
    return this.launch.record?.homeNodes;
  }

  get disks(): readonly string[] | null {
    return this.launch.record?.disks ?? null;
  }

  get fencedDisks(): readonly string[] | undefined {
    const locks = this.launch.record?.diskLocks;
    return locks && Object.keys(locks).filter((disk) => locks[disk] === 'fencing');
  }

  get taps(): readonly Tap[] {
    return this.launch.record?.taps ?? [];
  }

  get assignments(): readonly Assignment[] {
    return this.launch.record?.passed ?? [];
  }

  get passedDevices(): readonly PassedDevice[] {
    return this.assignments.map(toPassedDevice);
  }

  get endsAtDeadline(): boolean {
    return endsAtDeadline(this.assignments);
  }

  get hasSentHeartbeat(): boolean {
    return this.launch.record?.heard === true;
  }

  get hasAgentStopped(): boolean {
    return this.launch.record?.mute === true;
  }

  get thawProblem(): string | null {
    return this.launch.record?.thawProblem ?? null;
  }

  get isWatchdogOff(): boolean {
    return this.launch.record?.isWatchdogOff === true;
  }
}
