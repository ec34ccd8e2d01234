// A table that renders only the rows in view, so that 10,000 cost no more than 30. All rows have one height.

import './windowed-table.css';
import { useMemo, useState } from 'preact/hooks';
import { Cells, HeaderCells, keyOfRow, type Sort, sortRows, type TableProps } from './table.tsx';

const rowPixels = 42;
const spareRows = 8;

interface WindowedTableProps<Row> extends Omit<TableProps<Row>, 'empty'> {
  /** By default, by the first column that can be sorted. */
  readonly firstSort?: Sort;
}

export function WindowedTable<Row>(props: WindowedTableProps<Row>) {
  const { columns, rows, firstSort } = props;
  const [sort, setSort] = useState<Sort>(
    firstSort ?? {
      header: columns.find(({ sortBy }) => sortBy)?.header ?? '',
      isDescending: false,
    },
  );
  const [topRow, setTopRow] = useState(0);
  const sorted = useMemo(() => sortRows(rows, columns, sort), [rows, columns, sort]);
  const count = Math.ceil(screen.height / rowPixels) + 2 * spareRows;
  const first = Math.max(0, Math.min(topRow - spareRows, sorted.length - count));
  const shown = sorted.slice(first, first + count);
  const spacer = (hidden: number) =>
    hidden > 0 && <tr aria-hidden="true" style={{ height: `${hidden * rowPixels}px` }} />;
  return (
    <div
      class="table-scroll windowed"
      role="group"
      aria-label={props.label}
      tabIndex={0}
      onScroll={(event) => setTopRow(Math.floor(event.currentTarget.scrollTop / rowPixels))}
    >
      <table class="table" aria-rowcount={sorted.length + 1}>
        <thead>
          <tr aria-rowindex={1}>
            <HeaderCells columns={columns} sort={sort} onSort={setSort} />
          </tr>
        </thead>
        <tbody>
          {spacer(first)}
          {shown.map((row, index) => (
            <tr
              key={keyOfRow(props, row)}
              aria-rowindex={first + index + 2}
              style={{ height: `${rowPixels}px` }}
            >
              <Cells columns={columns} row={row} />
            </tr>
          ))}
          {spacer(sorted.length - first - shown.length)}
        </tbody>
      </table>
    </div>
  );
}
