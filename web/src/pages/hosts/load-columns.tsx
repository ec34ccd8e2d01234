// The columns with the load of each whole machine: its guests, the daemon and all other programs.

import type { HostReply } from '../../../../src/schema/cluster/cluster.ts';
import { useResource } from '../../api/resource.ts';
import type { Column } from '../../components/table.tsx';
import { LoadBar, Usage } from '../../components/usage.tsx';

export function useLoadColumns(): Column<HostReply>[] {
  const load = useResource('GET /v1/cluster/load', { when: () => false }).data;
  const sampleOf = (name: string) => load?.hosts?.find(({ host }) => host === name);
  return [
    {
      header: 'CPU in use',
      width: '12%',
      secondary: true,
      cell({ name }) {
        const percent = sampleOf(name)?.cpuPercent ?? null;
        if (percent === null) return <span class="muted">–</span>;
        return (
          <LoadBar
            label={`CPU load of ${name}`}
            share={percent / 100}
            text={`${Math.round(percent)}%`}
          />
        );
      },
      sortBy: ({ name }) => sampleOf(name)?.cpuPercent ?? -1,
    },
    {
      header: 'Memory in use',
      width: '16%',
      secondary: true,
      cell: ({ name }) => (
        <Usage
          label={`Used memory of ${name}`}
          usedBytes={sampleOf(name)?.memoryUsedBytes ?? 0}
          totalBytes={sampleOf(name)?.memoryTotalBytes ?? 0}
        />
      ),
      sortBy: ({ name }) => sampleOf(name)?.memoryUsedBytes ?? -1,
    },
  ];
}
