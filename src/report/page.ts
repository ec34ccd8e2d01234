// A report as markup for the web UI, and as the files that users share. The HTML page has no script and makes no request.

import { utcText } from '../model/calendar/local-time.ts';
import type { QualificationReport as Report } from '../schema/cluster/qualification-report.ts';
import { element, htmlOf, type Markup } from './markup.ts';
import { plotMarkup } from './plots.ts';
import { blank, type Cell, type Section, tableOf } from './section.ts';
import { pageStyles, reportStyles } from './styles.ts';
import { reportTitle, viewOf } from './view.ts';

/** A longer table scrolls, and a longer cell may wrap. */
const [maxRows, maxCellLength] = [24, 30];

/** Without the id of the run, which has the name of a host. */
export const fileNameOf = ({ startedAt }: Report, extension: string): string =>
  `holdfast-qualification-${utcText(startedAt).slice(0, 10)}.${extension}`;

/** By their extension. */
export const reportFiles = {
  json: (report: Report): string => `${JSON.stringify(report, null, 2)}\n`,
  html: (report: Report): string => [...pageParts(report)].join(''),
};

/** One section at a time, so that a daemon can do its other work in between. */
export function* pageParts(report: Report): Generator<string> {
  yield `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="content-security-policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>${reportTitle}</title>
<style>${pageStyles}${reportStyles}</style>
<main>
<h1>${reportTitle}</h1>
<div class="report">`;
  for (const section of sectionsOf(report)) yield `\n${htmlOf(section)}`;
  yield `</div>
<p>Hosts, devices and bridges have numbers in place of names. The report has no addresses or serial numbers.</p>
</main>
</html>
`;
}

/** `detailsOf` gives the exact words for a finding, by its number. They may have names, so no file gets them. */
export const reportMarkup = (report: Report, detailsOf?: DetailsOf): Markup =>
  element('div', { class: 'report' }, [...sectionsOf(report, detailsOf)]);

type DetailsOf = (finding: number) => readonly string[];

function* sectionsOf(report: Report, detailsOf: DetailsOf = () => []): Generator<Markup> {
  const {
    verdict: [verdict, tone],
    summary,
    findings,
    sections,
  } = viewOf(report);
  const found = findings.map(({ title, text, next }, index) =>
    element(
      'div',
      { class: `found tone-${title[1]}` },
      element('p', {}, prose(title), ' ', prose(text)),
      paragraph(next),
      detailsMarkup(detailsOf(index + 1)),
    ),
  );
  yield element(
    'section',
    { class: `verdict tone-${tone}` },
    element('h2', {}, verdict),
    summary.map(paragraph),
  );
  if (found.length > 0) yield element('section', {}, element('h2', {}, 'Findings'), found);
  for (const section of sections) yield sectionMarkup(section);
}

function detailsMarkup(texts: readonly string[]): Markup[] {
  const summary = element('summary', {}, 'Exact words (not part of the report)');
  return texts.length === 0 ? [] : [element('details', {}, summary, texts.map(paragraph))];
}

function prose(cell: Cell): Markup[] {
  if (typeof cell !== 'string') return [element('b', { class: `tone-${cell[1]}` }, cell[0])];
  return cell
    .split(/`([^`]+)`/)
    .map((part, index) => (index % 2 ? element('code', {}, part) : part));
}

const paragraph = (text: string): Markup => element('p', {}, prose(text));
const isLong = (cell: Cell): boolean =>
  (typeof cell === 'string' ? cell : cell[0]).length > maxCellLength;

function sectionMarkup(section: Section): Markup {
  const { title, notes = [], plots = [] } = section;
  const { head, cells } = tableOf(section);
  const cellMarkup = (cell: Cell, index: number): Markup =>
    element(
      'td',
      {
        'data-head': head[index] ?? '',
        ...(isLong(cell) && { class: 'long' }),
        ...(cell === blank && { class: 'blank' }),
      },
      prose(cell),
    );
  const table = element(
    'table',
    head.length > 3 || cells.some((row) => row.some(isLong)) ? { class: 'wide' } : {},
    element(
      'thead',
      {},
      element(
        'tr',
        {},
        head.map((text) => element('th', {}, text)),
      ),
    ),
    element(
      'tbody',
      {},
      cells.map((row) => element('tr', {}, row.map(cellMarkup))),
    ),
  );
  const frame = { class: cells.length > maxRows ? 'rows many' : 'rows', tabindex: 0 };
  return element(
    'section',
    {},
    element('h2', {}, title),
    notes.map(paragraph),
    element('div', { class: 'plots' }, plots.flatMap(plotMarkup)),
    element('div', { ...frame, role: 'group', 'aria-label': title }, table),
    cells.length > maxRows
      ? element('p', { class: 'scrolls' }, `Scroll the table for all ${cells.length} rows.`)
      : [],
  );
}
