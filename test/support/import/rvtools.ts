// Writes RVTools exports for tests.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { strToU8, zipSync } from 'fflate';

export const exampleExport = join(import.meta.dirname, '../../../examples/rvtools');

/** The text of each CSV file, keyed by the name of its sheet. */
export function exampleSheets(): Record<string, string> {
  return Object.fromEntries(
    readdirSync(exampleExport).map((file) => [
      file.replace(/^RVTools_tab|\.csv$/g, ''),
      readFileSync(join(exampleExport, file), 'utf8'),
    ]),
  );
}

/** Each sheet is CSV without quotes, of at most 26 columns. `tail` is XML that follows its rows. */
export function workbookOf(sheets: Record<string, string>, { tail = '', level = 1 } = {}): Buffer {
  const cell = (text: string, at: string) =>
    /^[\d.]+$/.test(text)
      ? `<c r="${at}"><v>${text}</v></c>`
      : `<c r="${at}" t="inlineStr"><is><t>${text.replaceAll('<', '&lt;')}</t></is></c>`;
  const row = (line: string, index: number) => {
    const cells = line
      .split(',')
      .map((it, at) => cell(it, `${String.fromCharCode(65 + at)}${index + 1}`));
    return `<row r="${index + 1}">${cells.join('')}</row>`;
  };
  const each = (text: (name: string, at: number) => string) =>
    Object.keys(sheets).map(text).join('');
  const type = 'http://schemas.openxmlformats.org/officeDocument/2006/relationships';
  const parts: Record<string, Uint8Array> = {
    'xl/workbook.xml': strToU8(
      `<workbook xmlns:r="${type}"><sheets>${each((name, at) => `<sheet name="${name}" sheetId="${at + 1}" r:id="r${at}"/>`)}</sheets></workbook>`,
    ),
    'xl/_rels/workbook.xml.rels': strToU8(
      `<Relationships>${each((_, at) => `<Relationship Id="r${at}" Type="${type}/worksheet" Target="worksheets/sheet${at}.xml"/>`)}</Relationships>`,
    ),
  };
  for (const [at, text] of Object.values(sheets).entries())
    parts[`xl/worksheets/sheet${at}.xml`] = strToU8(
      `<worksheet><sheetData>${text.split('\n').map(row).join('')}${tail}</sheetData></worksheet>`,
    );
  return Buffer.from(zipSync(parts, { level }));
}
