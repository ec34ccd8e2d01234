// The I/O workers of a host: how busy each is, and which disks it serves.

import type { IoWorkerReply } from '../../../../src/schema/monitoring/io-workers.ts';
import { useResource } from '../../api/resource.ts';
import { EmptyState } from '../../components/states.tsx';
import { type Column, fieldColumn, TableCard } from '../../components/table.tsx';

/** The host measures the load this often. */
const pollMs = 5000;

const percent = (load: number): string => `${Math.round(load * 100)}%`;

const columns: Column<IoWorkerReply>[] = [
  fieldColumn('Worker', 'index', String),
  fieldColumn('Load', 'load', percent),
  {
    header: 'Disks',
    width: '70%',
    cell: ({ disks }) => (
      <span class="worker-disks">
        {disks
          .map(({ name, load }) => (load > 0 ? `${name} (${percent(load)})` : name))
          .join(', ') || '–'}
      </span>
    ),
  },
];

export function IoWorkers({ host }: { host: string }) {
  const resource = useResource('GET /v1/hosts/:host/workers', {
    host,
    everyMs: pollMs,
    when: () => false,
  });
  return (
    <TableCard
      title="I/O workers"
      columns={columns}
      rows={resource}
      rowKey={({ index }) => String(index)}
      empty={<EmptyState title="No I/O workers" />}
    />
  );
}
