// The demo's VMs. They are ready for the failure when HA protects them, each has acknowledged some numbers, and the
// service of the first one answers.

import { waitUntil } from '../../lab/waiting.ts';
import type { ClusterOptions, DemoCluster, DemoHost } from './cluster.ts';
import { type GuestReports, readReports } from './guest-reports.ts';
import type { GuestKind } from './guests.ts';
import type { GuestLink } from './network.ts';
import type { Reporter } from './reporter.ts';
import { pollServices, reportsOfAnswers, type ServiceLog } from './service.ts';

const enoughNumbers = 5;

export interface DemoVm {
  readonly id: string;
  readonly name: string;
  /** The host that it is started on. */
  readonly firstHost: DemoHost;
  readonly link: GuestLink;
}

export interface Workload {
  readonly kind: GuestKind;
  readonly vms: readonly DemoVm[];
  /** The VM whose host fails, and whose service the timeline follows. */
  readonly first: DemoVm;
  readonly services: ServiceLog;
  /** What the VM's guests have reported, over all their boots. */
  reports(vm: DemoVm): Promise<GuestReports>;
}

export interface WorkloadOptions extends Pick<ClusterOptions, 'network' | 'reporter' | 'signal'> {
  readonly cluster: DemoCluster;
  readonly kind: GuestKind;
  readonly count: number;
}

export async function createWorkload(options: WorkloadOptions): Promise<Workload> {
  const { cluster, network, kind, signal } = options;
  const vms = await createVms(options);
  const first = vms[0] as DemoVm;
  const polled = kind.reportsOn === 'service' ? vms : [first];
  signal.throwIfAborted();
  const services = pollServices(
    network.onClient,
    polled.map(({ link }) => link.url),
  );
  const reports = async (vm: DemoVm): Promise<GuestReports> => {
    if (kind.reportsOn === 'service') return reportsOfAnswers(services.answers(vm.link.url));
    const runDirs = new Set([vm.firstHost, ...cluster.hosts].map(({ runDir }) => runDir));
    return readReports([...runDirs], vm.id);
  };
  return { kind, vms, first, services, reports };
}

/** VM 1 is meant for host 1, VM 2 for host 2, and so on, in turn. */
async function createVms(options: WorkloadOptions): Promise<DemoVm[]> {
  const { cluster, network, kind, count, reporter } = options;
  const vms: DemoVm[] = [];
  for (let index = 0; index < count; index += 1) {
    const name = `vm-${index + 1}`;
    const link = network.guestLink(index);
    const { id } = await kind.create(cluster.client, name, link);
    const firstHost = cluster.hosts[index % cluster.hosts.length] as DemoHost;
    vms.push({ id, name, firstHost, link });
    reporter.say(`created ${name}, which will serve ${link.url}`);
  }
  return vms;
}

export async function startVms(
  { client }: DemoCluster,
  { vms }: Workload,
  reporter: Reporter,
): Promise<void> {
  for (const { id, name, firstHost } of vms) {
    await client.call('POST /v1/vms/:vm/start', { vm: id, body: { on: firstHost.name } });
    reporter.say(`started ${name} on ${firstHost.name}`);
  }
}

export async function waitForVms(
  cluster: DemoCluster,
  workload: Workload,
  signal: AbortSignal,
): Promise<void> {
  const { kind, vms, first, services } = workload;
  const options = { timeoutMs: kind.bootTimeoutMs, signal };
  for (const vm of vms) {
    await waitUntil(
      `waiting for ${vm.name} to be running and protected`,
      () => lacking(cluster, workload, vm),
      options,
    );
  }
  const { url } = first.link;
  const silent = async (): Promise<string | null> =>
    services.answers(url).length > 0 ? null : 'no answer';
  await waitUntil(`waiting for ${url} to respond`, silent, options);
}

async function lacking(
  { client }: DemoCluster,
  workload: Workload,
  vm: DemoVm,
): Promise<string | null> {
  const { power, ready, protection } = await client.vm(vm.id);
  if (power !== 'running') return `it is ${power}`;
  if (!ready) return 'its guest has sent no heartbeat yet';
  if (protection.status === 'unprotected') return `unprotected: ${protection.reason}`;
  if (protection.status !== 'protected') return `it is ${protection.status}`;
  const { lastWrote } = await workload.reports(vm);
  return (lastWrote ?? 0) >= enoughNumbers ? null : `its guest wrote ${lastWrote ?? 'nothing'}`;
}
