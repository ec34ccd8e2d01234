// A simulated cluster that can be qualified.

import { hasTaskEnded } from '../../src/model/operations/task.ts';
import { stepNames, steps } from '../../src/model/qualification/steps.ts';
import type {
  Qualification,
  QualificationRequest,
} from '../../src/schema/cluster/qualification.ts';
import { VirtualHardware } from '../../src/simulator/world/hardware/hardware.ts';
import { Cluster, type ClusterOptions } from './cluster.ts';
import { describeMachines } from './host-system.ts';

/** For `only`. The step `backup` cannot pass, because simulated repositories keep no backups. */
export const harmlessSteps = stepNames.filter(
  (it) => steps[it].level === 'harmless' && it !== 'backup',
);

/** Call it before the cluster starts. Returns the hardware of each host, in which a test plants faults. */
export function equipMachines(cluster: Cluster): VirtualHardware[] {
  return describeMachines(cluster).machines.map(({ virtual }) => {
    virtual.capabilities = { ...virtual.capabilities, accelerator: 'kvm' };
    return new VirtualHardware(virtual, cluster.world);
  });
}

/** Each as its code, its hosts and its device: `device-slow 2/1`. */
export const findingsOf = ({ report }: Qualification): string[] =>
  report.findings.map(
    ({ code, hosts, device }) => `${code} ${hosts.join()}${device ? `/${device}` : ''}`,
  );

/** Hosts go by their numbers, and host 1 leads. */
export async function qualifiable(options: Partial<ClusterOptions> = {}) {
  const cluster = new Cluster({ hosts: 3, writeIntervalMs: 1000, ...options });
  const all = equipMachines(cluster);
  await cluster.start();
  const host = (number: number) => cluster.machine(`host-${number}`);
  const get = (id: string) => cluster.wait(host(1).manager.qualifications.get(id));
  const begin = async (request: QualificationRequest) =>
    (await cluster.wait(host(1).manager.qualifications.start(request, null))).id;
  async function until(id: string, isSo: (it: Qualification) => boolean): Promise<void> {
    for (let now = await get(id); !isSo(now); now = await get(id)) {
      if (now.report.outcome !== 'running') throw new Error(`It has ended: ${JSON.stringify(now)}`);
      await cluster.run(50);
    }
  }
  async function end(id: string): Promise<Qualification> {
    while (!hasTaskEnded(await cluster.wait(host(1).manager.tasks.get(id)))) await cluster.run(500);
    return get(id);
  }
  return {
    ...{ cluster, host, get, begin, until, end },
    hardware: (number: number) => all[number - 1] as VirtualHardware,
    qualify: async (request: QualificationRequest) => end(await begin(request)),
    /** The names of temporary VMs and guests, and the runs that have files. */
    leftovers: (): string[] => [
      ...cluster.machines
        .flatMap((it) => [...(it.host?.manager.vms() ?? []), ...it.guests.values()])
        .flatMap(({ name }) => (name.startsWith('qualify-') ? name : [])),
      ...all.flatMap((it) => it.leftovers),
    ],
  };
}
