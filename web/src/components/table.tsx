// A table whose columns can be sorted. It scrolls sideways if it must.

import { ArrowDown, ArrowUp, ChevronDown, ChevronRight } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { Resource } from '../api/resource.ts';
import type { Tone } from './badge.tsx';
import { Button } from './button.tsx';
import { Card } from './card.tsx';
import { Loaded } from './states.tsx';

export interface Column<Row> {
  readonly header: string;
  /** Shown instead of the header, which only screen readers then get. */
  readonly headerControl?: ComponentChildren;
  readonly cell: (row: Row) => ComponentChildren;
  /** Makes the column sortable. */
  readonly sortBy?: (row: Row) => string | number;
  /** The first click on its header puts the largest value first. */
  readonly startsDescending?: boolean;
  readonly align?: 'end';
  /** Left out on a narrow screen. */
  readonly secondary?: boolean;
  readonly width?: string;
}

/** A column that shows one field of its rows, and sorts by it. A missing text comes first. */
export function fieldColumn<
  Row extends { readonly [_ in Key]?: FieldValue },
  Key extends keyof Row,
>(
  header: string,
  key: Key,
  show: (value: Row[Key]) => ComponentChildren = (value) => value,
): Column<Row> {
  return { header, cell: (row) => show(row[key]), sortBy: (row) => row[key] ?? '' };
}

export function actionsColumn<Row>(cell: Column<Row>['cell']): Column<Row> {
  return { header: 'Actions', align: 'end', cell };
}

type FieldValue = string | number | null | undefined;

export interface Sort {
  readonly header: string;
  readonly isDescending: boolean;
}

/** Puts `vm2` before `vm10`. Comparing such keys is several times as fast as a numeric collator. */
const naturalKey = (key: string | number) =>
  typeof key === 'number'
    ? key
    : key.toLowerCase().replace(/\d+/g, (digits) => digits.padStart(12, '0'));

export function sortRows<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  sort: Sort | null,
): readonly Row[] {
  const keyOf = columns.find((column) => column.header === sort?.header)?.sortBy;
  if (sort === null || keyOf === undefined) return rows;
  const sign = sort.isDescending ? -1 : 1;
  return rows
    .map((row) => ({ row, key: naturalKey(keyOf(row)) }))
    .sort((a, b) => (a.key === b.key ? 0 : a.key < b.key ? -sign : sign))
    .map(({ row }) => row);
}

const classOf = <Row,>(column: Column<Row>) =>
  `${column.align === 'end' ? 'end' : ''} ${column.secondary ? 'secondary' : ''}`;

export function HeaderCells<Row>(props: {
  columns: readonly Column<Row>[];
  sort: Sort | null;
  onSort: (sort: Sort) => void;
}) {
  return props.columns.map((column) => {
    const { header } = column;
    const isDescending = props.sort?.header === header ? props.sort.isDescending : null;
    const next = isDescending === null ? column.startsDescending === true : !isDescending;
    const Arrow = isDescending ? ArrowDown : ArrowUp;
    const order = isDescending ? 'descending' : 'ascending';
    return (
      <th
        key={header}
        scope="col"
        class={classOf(column)}
        style={{ width: column.width }}
        aria-sort={isDescending === null ? undefined : order}
      >
        {column.sortBy ? (
          <button type="button" onClick={() => props.onSort({ header, isDescending: next })}>
            {header}
            {isDescending !== null && <Arrow size={13} aria-hidden="true" />}
          </button>
        ) : (
          <span class={column.headerControl ? 'visually-hidden' : undefined}>{header}</span>
        )}
        {column.headerControl}
      </th>
    );
  });
}

export function Cells<Row>({ columns, row }: { columns: readonly Column<Row>[]; row: Row }) {
  return columns.map((column) => (
    <td key={column.header} class={classOf(column)}>
      {column.cell(row)}
    </td>
  ));
}

export interface TableProps<Row> {
  /** What the table lists, for screen readers. Unique on its page. */
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  /** By default the row's `id`, or else its `name`. */
  readonly rowKey?: (row: Row) => string;
  /** Shown instead of a table without rows. */
  readonly empty?: ComponentChildren;
  /** Only this many rows are shown, after sorting. */
  readonly most?: number | undefined;
  /** Like `most`, with a button that shows the others. For a table that may have thousands of rows. */
  readonly firstRows?: number;
  /** Tints a row. */
  readonly toneOf?: (row: Row) => Tone | undefined;
  /** What opens below a row when its first cell is clicked; false if there is nothing. */
  readonly detailsOf?: (row: Row) => ComponentChildren;
}

export function keyOfRow<Row>({ rowKey }: Pick<TableProps<Row>, 'rowKey'>, row: Row) {
  const { id, name } = row as { id?: string; name?: string };
  return rowKey?.(row) ?? id ?? name;
}

function BodyRow<Row>({ table, row }: { table: TableProps<Row>; row: Row }) {
  const [isOpen, setOpen] = useState(false);
  const { columns } = table;
  const [first, ...others] = columns;
  const [tone, details] = [table.toneOf?.(row), table.detailsOf?.(row)];
  const Chevron = isOpen ? ChevronDown : ChevronRight;
  return (
    <>
      <tr class={tone && `tinted tone-${tone}`}>
        {details && (
          <td>
            <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
              <Chevron size={15} aria-hidden="true" />
              {first?.cell(row)}
            </button>
          </td>
        )}
        <Cells columns={details ? others : columns} row={row} />
      </tr>
      {isOpen && details && (
        <tr class="row-details">
          <td colSpan={columns.length}>{details}</td>
        </tr>
      )}
    </>
  );
}

export function Table<Row>(table: TableProps<Row>) {
  const { label, columns, rows, empty, firstRows = Infinity } = table;
  const [showsAll, setShowsAll] = useState(false);
  const isCut = !showsAll && rows.length > firstRows;
  const [sort, setSort] = useState<Sort | null>(null);
  const sorted = useMemo(() => sortRows(rows, columns, sort), [rows, columns, sort]);
  if (rows.length === 0 && empty !== undefined) return <>{empty}</>;
  return (
    <>
      <div class="table-scroll" role="group" aria-label={label} tabIndex={0}>
        <table class="table">
          <thead>
            <tr>
              <HeaderCells columns={columns} sort={sort} onSort={setSort} />
            </tr>
          </thead>
          <tbody>
            {sorted.slice(0, isCut ? firstRows : table.most).map((row) => (
              <BodyRow key={keyOfRow(table, row)} table={table} row={row} />
            ))}
          </tbody>
        </table>
      </div>
      {isCut && (
        <div class="card-body">
          <Button onClick={() => setShowsAll(true)}>Show all {rows.length}</Button>
        </div>
      )}
    </>
  );
}

interface TableCardProps<Row> extends Omit<TableProps<Row>, 'label' | 'rows'> {
  readonly title?: string;
  /** By default, the title. */
  readonly label?: string;
  readonly actions?: ComponentChildren;
  readonly rows: readonly Row[] | Resource<readonly Row[]>;
}

/** A card that holds only a table, whose rows may still have to load. */
export function TableCard<Row>({ title, actions, rows, ...table }: TableCardProps<Row>) {
  return (
    <Card flush title={title} actions={actions}>
      <Loaded resource={'length' in rows ? { data: rows } : rows}>
        {(loaded) => <Table label={title ?? ''} {...table} rows={loaded} />}
      </Loaded>
    </Card>
  );
}
