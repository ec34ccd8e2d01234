// Sorts files into exports. An export is a workbook, or the CSV files whose paths differ only in the name of the sheet.

import { append } from '../../model/primitives/multimap.ts';
import { roundSize } from '../../model/quantities.ts';
import { type SheetName, sheetNamed, sheetPattern } from './columns.ts';
import { readCsv } from './csv.ts';
import { type Sheet, unreadable } from './sheet.ts';
import { maxExportBytes, readWorkbook, tooLargeHint } from './workbook.ts';

export interface ExportFile {
  readonly name: string;
  readonly sizeBytes: number;
  read(): Promise<Uint8Array>;
}

export interface Export extends Partial<Record<SheetName, Sheet>> {
  /** The file that has vInfo. */
  readonly file: string;
  readonly vInfo: Sheet;
}

const hint =
  'In RVTools, choose "Export all to Excel", or "Export all to csv" and give all of those files.';
/** Such as `RVTools_tabvHealth.csv`. */
const anySheet = /(^|\/|_|tab)d?v[A-Z][^/]*\.csv$/;

export async function readExports(files: readonly ExportFile[]): Promise<Export[]> {
  const groups = new Map<string, ExportFile[]>();
  for (const file of files) {
    if (sheetNamed(file.name) !== undefined || !anySheet.test(file.name) || files.length === 1)
      append(groups, file.name.replace(sheetPattern, 'vInfo'), file);
  }
  if (groups.size === 0) throw unreadable('No file has the sheet vInfo', hint);
  const exports: Export[] = [];
  for (const [file, members] of groups) {
    const sheets: Partial<Record<SheetName, Sheet>> = {};
    for (const member of members) for (const one of await sheetsIn(member)) sheets[one.name] = one;
    const { vInfo } = sheets;
    const names = members.map(({ name }) => name).join(', ');
    if (vInfo === undefined)
      throw unreadable(
        `Found no sheet vInfo with the columns VM, CPUs and Memory in ${names}`,
        hint,
      );
    exports.push({ ...sheets, vInfo, file });
  }
  return exports;
}

async function sheetsIn(file: ExportFile): Promise<Sheet[]> {
  const { name, sizeBytes } = file;
  if (sizeBytes > maxExportBytes)
    throw unreadable(`${name} is larger than ${roundSize(maxExportBytes)}`, tooLargeHint);
  const bytes = await file.read();
  const startsWith = (...magic: number[]) => magic.every((byte, at) => bytes[at] === byte);
  if (startsWith(0x50, 0x4b, 3, 4)) return readWorkbook(name, bytes);
  if (startsWith(0xd0, 0xcf, 0x11, 0xe0))
    throw unreadable(
      `${name} is an old .xls workbook, or is encrypted`,
      'Save it in Excel as .xlsx, without a password or a sensitivity label.',
    );
  const sheet = readCsv(sheetNamed(name) ?? 'vInfo', name, bytes);
  return sheet === null ? [] : [sheet];
}
