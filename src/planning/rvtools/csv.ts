// Reads one CSV file of an export, with the encoding and separator of the Windows that wrote it.

import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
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

/** Excel saves "CSV" in the code page of its Windows, and nothing in the file says so. */
function decoded(bytes: Uint8Array): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    return legacyHookDecode(bytes, 'windows-1252');
  }
}
