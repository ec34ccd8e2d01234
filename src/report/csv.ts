// Writes CSV that a spreadsheet reads as data, for the CLI and the web UI. Both load this file on demand.

import { stringify } from 'csv-stringify/browser/esm/sync';
import { printableLines } from '../model/text/printable.ts';
import type { CsvValue } from './csv-rows.ts';

/** Without it, Excel does not read a file as UTF-8. */
export const byteOrderMark = '\ufeff';

/** Where a formula could begin that the library does not escape: after spaces, and after a semicolon, at which a
 * spreadsheet splits cells in many locales. */
const hiddenFormula = /(?<=^(?=\s)|;)(?=[\s"]*[=+\-@＝＋－＠])/g;

const cellText = (text: string): string =>
  printableLines(text.replace(/\r\n?/g, '\n')).replace(hiddenFormula, "'");

/** Lines end with LF alone, because the CLI escapes a CR. */
export function csvText(rows: readonly (readonly CsvValue[])[]): string {
  return stringify([...rows], {
    escape_formulas: true,
    quoted_match: /[;\t]/,
    cast: { string: cellText },
  });
}
