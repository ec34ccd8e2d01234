// The cards that describe a host's machine: its load, its addresses and uptime, and its software.

import { roundSize } from '../../../../src/model/quantities.ts';
import { roughDuration } from '../../../../src/model/text/rough-duration.ts';
import type { HostReply } from '../../../../src/schema/cluster/cluster.ts';
import { Card, Facts } from '../../components/card.tsx';
import { Usage } from '../../components/usage.tsx';
import { formatTime, plural } from '../../format.ts';
import { fillLevels } from './devices.tsx';
import { useLoadColumns } from './load-columns.tsx';

const titleOf = (title: string, { outage }: HostReply) =>
  outage ? `${title}, as last reported` : title;
const mono = (text: string) => <span class="mono">{text}</span>;

export function Resources({ host, vmBytes }: { host: HostReply; vmBytes: number }) {
  const { diskTotalBytes = 0, diskFreeBytes = 0 } = host;
  return (
    <Card title="Load">
      <Facts
        items={[
          ...useLoadColumns().map(({ header, cell }) => [header, cell(host)] as const),
          [
            'Memory for VMs',
            <Usage label="Memory of its VMs" usedBytes={vmBytes} totalBytes={host.memoryBytes} />,
          ],
          [
            'Storage',
            <Usage
              label="Used space on its devices"
              usedBytes={diskTotalBytes - diskFreeBytes}
              totalBytes={diskTotalBytes}
              level={fillLevels[host.diskFill]}
            />,
          ],
        ]}
      />
    </Card>
  );
}

/** A host that is down has no uptime, so it shows when that began. */
function uptime(names: readonly [up: string, down: string], sinceAt: number, ms: number | null) {
  if (ms === null) return [names[1], formatTime(sinceAt)] as const;
  return [
    names[0],
    <span title={`Since ${formatTime(sinceAt)}`}>{roughDuration(ms)}</span>,
  ] as const;
}

export function Machine({ host }: { host: HostReply }) {
  const { addresses, system, capabilities, site } = host;
  return (
    <Card title={titleOf('Machine', host)}>
      <Facts
        items={[
          addresses !== undefined && ['Storage address', mono(addresses.storage)],
          addresses !== undefined && ['HA address', mono(addresses.ha)],
          addresses?.api != null && ['API address', mono(addresses.api)],
          system != null && uptime(['Uptime', 'Booted'], system.bootedAt, system.uptimeMs),
          host.cpus > 0 && [
            'For VMs',
            `${plural(host.cpus, 'CPU')}, ${roundSize(host.memoryBytes)}`,
          ],
          capabilities !== null && ['Bridges', capabilities.bridges.join(', ') || 'None'],
          site !== null && ['Site', site],
        ]}
      />
    </Card>
  );
}

export function Software({ host }: { host: HostReply }) {
  const { system, capabilities } = host;
  return (
    <Card title={titleOf('Software', host)}>
      <Facts
        items={[
          ['Holdfast', host.version ?? 'Unknown'],
          system != null &&
            uptime(
              ['Daemon uptime', 'Daemon started'],
              system.daemonStartedAt,
              system.daemonUptimeMs,
            ),
          system?.qemu != null && ['QEMU', system.qemu],
          capabilities !== null && ['Accelerator', capabilities.accelerator],
          system?.os != null && ['System', system.os],
          system != null && ['Kernel', system.kernel],
          system != null && ['Node.js', system.node],
        ]}
      />
    </Card>
  );
}
