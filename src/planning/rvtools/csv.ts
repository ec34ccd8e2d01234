// Reads one CSV file of an export, with the encoding and separator of the Windows that wrote it.

import { parse } from 'csv-parse/browser/esm/sync';
import type { SheetName } from './columns.ts';
import { headerIndex, maxHeaderRow, type Sheet, sheetOf, unreadable } from './sheet.ts';

const delimiters = [',', ';', '\t', '|'];

/** Null if the file lacks the sheet's required columns. */
export function readCsv(name: SheetName, file: string, bytes: Uint8Array): Sheet | null {
  const text = decoded(bytes).replace(/\r+\n?/g, '\n');
  const start = text.slice(0, 2 ** 16).split('\n', maxHeaderRow);
  const delimiter = delimiters.find(
    (one) =>
      headerIndex(
        name,
        start.map((line) => line.split(one)),
      ) >= 0,
  );
  return delimiter === undefined ? null : sheetOf(name, tableOf(file, text, delimiter), file);
}

function tableOf(file: string, text: string, delimiter: string): string[][] {
  try {
    return parse(text, {
      delimiter,
      ltrim: delimiter !== '\t',
      relaxQuotes: true,
      relaxColumnCount: true,
    });
  } catch (error) {
    throw unreadable(`${file} is damaged: ${(error as Error).message}`);
  }
}

function decoded(bytes: Uint8Array): string {
  const [first, second] = bytes;
  if (first === 0xff || second === 0) return new TextDecoder('utf-16le').decode(bytes);
  if (first === 0xfe || first === 0) return new TextDecoder('utf-16be').decode(bytes);
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    // Without `stream`, some releases of Node decode it as Latin-1.
    return new TextDecoder('windows-1252').decode(bytes, { stream: true });
  }
}
