// Reads the sheets of an `.xlsx` export. The library gets an uncompressed copy of only the parts that a plan needs. By
// itself it would inflate all parts, without a limit or a checksum, and in workers that the web UI's security policy forbids.

import { strFromU8, strToU8, type Unzipped, unzipSync, zipSync } from 'fflate';
import readXlsx from 'read-excel-file/universal';
import { roundSize } from '../../model/quantities.ts';
import { UsageError } from '../../model/text/usage-error.ts';
import { sheetNamed } from './columns.ts';
import { type Sheet, sheetOf, unreadable } from './sheet.ts';

export const maxExportBytes = 400 * 2 ** 20;
export const tooLargeHint = 'Export each vCenter by itself, and plan for fewer of them at a time.';
const maxCells = 20_000_000;
const worksheet = /^xl\/worksheets\/[\w.-]+\.xml$/;
const catalogue = /^xl\/(_rels\/)?workbook\.xml/;

export async function readWorkbook(file: string, zip: Uint8Array): Promise<Sheet[]> {
  try {
    const listed = await readXlsx(excerpt(file, zip, (part) => catalogue.test(part)));
    // Users keep edited copies, such as `vInfo (2)`, beside the original, whose name is the shortest.
    const byLength = listed.toSorted((a, b) => b.sheet.length - a.sheet.length);
    const chosen = new Map(byLength.map((it) => [sheetNamed(it.sheet), it]));
    const [first] = listed;
    if (!chosen.has('vInfo') && first !== undefined) chosen.set('vInfo', first);
    chosen.delete(undefined);
    const parts = new Set<unknown>([...chosen.values()].map(({ data }) => data[0]?.[0]));
    const isWanted = (part: string) =>
      catalogue.test(part) || /^xl\/[^/]+\.xml$/.test(part) || parts.has(part);
    const tables = await readXlsx(excerpt(file, zip, isWanted));
    return [...chosen].flatMap(([name, { sheet }]) => {
      const table = tables.find((it) => it.sheet === sheet)?.data ?? [];
      return (name && sheetOf(name, table, `${file}, sheet ${sheet}`)) ?? [];
    });
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw unreadable(`${file} is damaged, or is no Excel workbook: ${(error as Error).message}`);
  }
}

/** A workbook of the wanted parts. Each other sheet has a single cell, with the name of its part. */
function excerpt(file: string, zip: Uint8Array, isWanted: (part: string) => boolean): Uint8Array {
  const others: Unzipped = {};
  let totalBytes = 0;
  const parts = unzipSync(zip, {
    filter({ name, originalSize }) {
      const cell = `<c r="A1" t="str"><v>${name}</v></c>`;
      if (worksheet.test(name))
        others[name] = strToU8(
          `<worksheet><sheetData><row r="1">${cell}</row></sheetData></worksheet>`,
        );
      if (isWanted(name)) totalBytes += originalSize;
      if (totalBytes <= maxExportBytes) return isWanted(name);
      throw unreadable(`${file} unpacks to more than ${roundSize(maxExportBytes)}`, tooLargeHint);
    },
  });
  const copy = zipSync({ ...others, ...parts }, { level: 0 });
  const [stated, actual] = [checksums(zip), checksums(copy)];
  for (const [name, content] of Object.entries(parts)) {
    if (stated.get(name) !== actual.get(name))
      throw unreadable(`${file} is damaged: its part ${name} has a wrong checksum`);
    if (worksheet.test(name) && cellCount(strFromU8(content)) > maxCells)
      throw unreadable(
        `${file} has a sheet of more than ${maxCells} cells`,
        'Delete any stray cell far below or beside the table, or export each vCenter by itself.',
      );
  }
  return copy;
}

/** The CRC-32 of each part, from the central directory at the end of a ZIP file. */
function checksums(zip: Uint8Array): Map<string, number> {
  const view = new DataView(zip.buffer, zip.byteOffset, zip.length);
  const [signature, headerBytes] = [0x02014b50, 46];
  const found = new Map<string, number>();
  for (let at = Math.max(0, zip.length - 2 ** 20); at + headerBytes < zip.length; at += 1) {
    if (view.getUint32(at, true) !== signature) continue;
    const name = zip.subarray(at + headerBytes, at + headerBytes + view.getUint16(at + 28, true));
    found.set(strFromU8(name), view.getUint32(at + 16, true));
  }
  return found;
}

/** The library fills the whole rectangle around the cells that have a value. */
function cellCount(xml: string): number {
  if (/[<:]row r="\d{8}/.test(xml)) return Infinity;
  let [rows, columns] = [0, 0];
  for (const [, letters = '', row] of xml.matchAll(/ r="([A-Z]+)(\d+)"[^<>/]*><(?!\/)/g)) {
    let column = 0;
    for (const letter of letters) column = column * 26 + Number.parseInt(letter, 36) - 9;
    rows = Math.max(rows, Number(row));
    columns = Math.max(columns, column);
  }
  return rows * columns;
}
