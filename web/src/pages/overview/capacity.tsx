// What the connected hosts have, and how much of it the VMs take.

import { sum } from '../../../../src/model/primitives/totals.ts';
import type { ClusterReply, HostReply } from '../../../../src/schema/cluster/cluster.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { useResource } from '../../api/resource.ts';
import { Card, Facts } from '../../components/card.tsx';
import { Progress } from '../../components/progress.tsx';
import { Usage } from '../../components/usage.tsx';
import { plural } from '../../format.ts';
import { memoryByHost } from '../../picture/live-scene.ts';
import { isConnected } from '../hosts/host-state.tsx';

export function Capacity({ status, vms }: { status: ClusterReply; vms: readonly VmReply[] }) {
  const admission = useResource('GET /v1/cluster/admission', {
    everyMs: 60_000,
    when: ({ type }) => /^(admission|host)\./.test(type),
  }).data;
  const hosts = status.hosts.filter(isConnected);
  const names = new Set(hosts.map(({ name }) => name));
  const placed = vms.filter(({ host, power }) => power !== 'off' && names.has(host ?? ''));
  const stores = status.hosts.filter(({ storage }) => storage === 'reachable');
  const usedDisk = ({ diskTotalBytes = 0, diskFreeBytes = 0 }: HostReply) =>
    diskTotalBytes - diskFreeBytes;
  const vcpus = sum(placed.map((vm) => vm.spec.cpus));
  const cpus = sum(hosts.map((host) => host.cpus));
  const reserve = admission?.reserve;
  return (
    <Card title="Capacity" actions={<a href="/settings">Settings</a>}>
      <div class="capacity">
        <Facts
          items={[
            [
              'Memory',
              <Usage
                label="Memory of VMs"
                usedBytes={sum([...memoryByHost(placed, hosts).values()])}
                totalBytes={sum(hosts.map((host) => host.memoryBytes))}
              />,
            ],
            [
              'CPU',
              <Progress
                label="vCPUs of VMs"
                fraction={vcpus / cpus}
                text={`${plural(vcpus, 'vCPU')} on ${plural(cpus, 'CPU')}`}
              />,
            ],
            [
              'Devices',
              <Usage
                label="Used space on devices"
                usedBytes={sum(stores.map(usedDisk))}
                totalBytes={sum(stores.map((host) => host.diskTotalBytes ?? 0))}
              />,
            ],
            admission !== undefined && [
              'Admission control',
              <>
                {reserve
                  ? `Keeps memory for ${plural(reserve.hostFailures, 'host failure')}`
                  : 'Off'}
                {admission.problem !== null && <p class="muted">{admission.problem}</p>}
              </>,
            ],
            ['HA timing', status.timingProfile ?? 'default'],
          ]}
        />
      </div>
    </Card>
  );
}
