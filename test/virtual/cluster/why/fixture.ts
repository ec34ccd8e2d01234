// A cluster that is asked why, and whose advice is followed. Every answer is checked against the API's schema, and every
// command in it against the reference of the command line.

import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import type { Manager, VmRequest } from '../../../../src/manager/api.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { parseSize } from '../../../../src/model/quantities.ts';
import {
  type Finding,
  HostExplanationSchema,
  VmExplanationSchema,
} from '../../../../src/schema/monitoring/why.ts';
import { compileCheck } from '../../../../src/schema/problems.ts';
import { Cluster, type ClusterOptions } from '../../../support/cluster.ts';

export const MiB = 2 ** 20;
export const GiB = 2 ** 30;

const checkVm = compileCheck(VmExplanationSchema);
const checkHost = compileCheck(HostExplanationSchema);
const reference = readFileSync(
  new URL('../../../../docs/reference/cli.md', import.meta.url),
  'utf8',
);

interface Answer {
  readonly findings: readonly Finding<string>[];
}

export function commandsOf({ findings }: Answer): string[] {
  return findings.flatMap(({ actions }) => actions.flatMap(({ command }) => command ?? []));
}

function expectKnownCommands(answer: Answer): void {
  const unknown = commandsOf(answer).filter((command) => {
    const words = command.split(' ').slice(1);
    const section = [3, 2]
      .map((count) => reference.split(`# ${words.slice(0, count).join(' ')}\n`)[1])
      .find((text) => text !== undefined)
      ?.split('\n##')[0];
    const flags = words.filter((word) => word.startsWith('--'));
    return section === undefined || flags.some((flag) => !section.includes(flag));
  });
  expect(unknown).toEqual([]);
}

type Call = (manager: Manager, first: string, second: string) => Promise<unknown>;

const calls: readonly (readonly [RegExp, Call])[] = [
  [/^host confirm-off (\S+)$/, (manager, host) => manager.confirmOff(host)],
  [/^vm start (\S+)$/, (it, vm) => it.startVm(vm, {})],
  [/^vm stop (\S+)$/, (it, vm) => it.stopVm(vm, { force: false })],
  [/^vm stop (\S+) --force$/, (it, vm) => it.stopVm(vm, { force: true })],
  [/^vm set (\S+) --template no$/, (it, vm) => it.changeVm(vm, { template: false })],
  [/^vm recover (\S+)$/, (it, vm) => it.recoverVm(vm, { name: 'recovered', acceptDataLoss: true })],
  [/^vm migrate (\S+) --cancel$/, (it, vm) => it.migrations.cancel(vm)],
  [/^vm set (\S+) --protected yes$/, (it, vm) => it.changeVm(vm, { protected: true })],
  [/^vm set (\S+) --unset affinity$/, (it, vm) => it.changeVm(vm, { affinity: null })],
  [/^vm set (\S+) --unset anti-affinity$/, (it, vm) => it.changeVm(vm, { separate: null })],
  [
    /^vm set (\S+) --memory (\S+)$/,
    (it, vm, size) => it.changeVm(vm, { memoryBytes: parseSize(size) ?? 0 }),
  ],
  [/^vm set (\S+) --disk (\S+) --required no$/, (it, vm, disk) => it.setRequired(vm, disk, false)],
  [/^ha arm$/, (it) => it.ha.arm()],
  [/^host maintenance off (\S+)$/, (it, host) => it.maintenance.set(host, { on: false })],
  [/^cluster shutdown --cancel$/, (it) => it.shutdown.cancelCluster()],
  [/^cluster admission --action warn$/, (it) => it.capacity.admission.set({ action: 'warn' })],
];

export class WhyCluster extends Cluster {
  /** The number of the host that is asked, unless a call names another. */
  via = 2;

  static override async started(options: ClusterOptions): Promise<WhyCluster> {
    const cluster = new WhyCluster(options);
    cluster.workload.intervalMs = 5000;
    await cluster.start();
    return cluster;
  }

  at(number = this.via) {
    return this.machine(`host-${number}`).manager;
  }

  /** Creates a VM with replicas on host-1 and host-2 and a vote on host-3, and with `on` starts it. */
  async addVm(name: string, on: number | null, more: Partial<VmRequest> = {}): Promise<void> {
    const hosts = ['host-1', 'host-2', 'host-3'].map(hostId);
    const request = { name, memoryBytes: 96 * MiB, disks: [{ sizeBytes: MiB }], hosts, ...more };
    await this.wait(this.at().createVm(request));
    if (on !== null) await this.wait(this.at().startVm(name, { on: hostId(`host-${on}`) }));
    await this.run(500);
  }

  async why(name: string, via = this.via) {
    const answer = await this.wait(this.at(via).why.vm(name));
    expect(checkVm(answer)).toEqual([]);
    expectKnownCommands(answer);
    return answer;
  }

  async whyHost(number: number, via = this.via) {
    const answer = await this.wait(this.at(via).why.host(`host-${number}`));
    expect(checkHost(answer)).toEqual([]);
    expectKnownCommands(answer);
    return answer;
  }

  /** Runs the first command of the answer that contains these words. */
  async follow(answer: Answer, words: string): Promise<void> {
    const command = commandsOf(answer).find((it) => it.includes(words)) ?? '';
    for (const [pattern, call] of calls) {
      const [match, first = '', second = ''] = pattern.exec(command.replace('holdfast ', '')) ?? [];
      if (match !== undefined) return void (await this.wait(call(this.at(), first, second)));
    }
    throw new Error(`cannot follow "${words}" in: ${commandsOf(answer).join('; ')}`);
  }

  untilRunning(name: string): Promise<void> {
    return this.until(() => this.running(name).length === 1, 15_000);
  }
}
