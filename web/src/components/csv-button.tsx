// The button that saves a table as a CSV file, which is written as the CLI writes it.

import { Download } from 'lucide-preact';
import type { CsvValue } from '../../../src/report/csv-rows.ts';
import { Button } from './button.tsx';
import { saveFile } from './download.ts';

type Rows = readonly (readonly CsvValue[])[];

/** The first of the rows is the head. */
export function CsvButton({ name, rows }: { name: string; rows: () => Rows | Promise<Rows> }) {
  async function save(): Promise<void> {
    const { byteOrderMark, csvText } = await import('../../../src/report/csv.ts');
    saveFile(`${name}.csv`, byteOrderMark + csvText(await rows()), 'text/csv');
  }
  return (
    <Button icon={Download} onClick={save}>
      Download CSV
    </Button>
  );
}
