// The columns with the used space of VMs, disks and projects.

import { growthText } from '../../../../src/model/monitoring/growth-text.ts';
import type { SpaceFigures } from '../../../../src/schema/storage/used-space.ts';
import type { ResourceOptions } from '../../api/resource.ts';
import type { Column } from '../../components/table.tsx';
import { sizeOrDash } from '../../format.ts';

/** Space changes without events. */
export const spacePolling: ResourceOptions = { everyMs: 15_000, when: () => false };

type FiguresOf<Row> = (row: Row) => SpaceFigures | undefined;

export function usedColumn<Row>(figuresOf: FiguresOf<Row>): Column<Row> {
  return {
    header: 'Used',
    cell: (row) => <span class="nowrap">{sizeOrDash(figuresOf(row)?.usedBytes ?? null)}</span>,
    startsDescending: true,
    sortBy: (row) => figuresOf(row)?.usedBytes ?? -1,
  };
}

export function growthColumn<Row>(figuresOf: FiguresOf<Row>): Column<Row> {
  return {
    header: 'Growth',
    cell(row) {
      const bytes = figuresOf(row)?.growthBytes ?? null;
      return <span class="nowrap">{bytes === null ? '–' : growthText(bytes)}</span>;
    },
    startsDescending: true,
    sortBy: (row) => figuresOf(row)?.growthBytes ?? Number.NEGATIVE_INFINITY,
  };
}
