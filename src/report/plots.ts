// Draws a plot as SVG: a bar for each of a few values, a dot for each of many, or a line over time. Horizontal positions are
// percentages, so the plot fits any width while its text keeps its size.

import { roughDuration } from '../model/text/rough-duration.ts';
import { element, type Markup } from './markup.ts';
import type { Plot, Point } from './section.ts';

const maxBars = 16;
const maxNamed = 8;
const [barRowPx, topPx, bottomPx] = [32, 20, 160];

const percent = (share: number): string => `${(100 * share).toFixed(2)}%`;
const toneOf = ({ mark, isReference }: Point): string =>
  `tone-${mark ? 'danger' : isReference ? 'neutral' : 'info'}`;
const nameOf = ({ label, mark }: Point): string => (mark ? `${label} (${mark})` : label);

/** Nothing if no value was measured. */
export function plotMarkup(plot: Plot): Markup[] {
  const { title, points, isOverTime } = plot;
  const values = points.flatMap(({ value }) => value ?? []);
  if (values.length === 0) return [];
  const most = Math.max(...values) || 1;
  const hasBars = !isOverTime && points.length <= maxBars;
  const height = hasBars ? points.length * barRowPx : bottomPx + 22;
  const shapes = hasBars ? bars(plot, most) : dots(plot, most);
  const named = hasBars ? [] : points.filter(({ mark }) => mark).map(nameOf);
  const rest = named.length > maxNamed ? `; and ${named.length - maxNamed} more` : '';
  return [
    element(
      'figure',
      {},
      element('figcaption', {}, title),
      element('svg', { width: '100%', height, role: 'img', 'aria-label': title }, shapes),
      named.length === 0
        ? []
        : element(
            'small',
            { class: 'tone-danger' },
            `Marked: ${named.slice(0, maxNamed).join('; ')}${rest}`,
          ),
    ),
  ];
}

function bars({ points, format }: Plot, most: number): Markup[] {
  return points.map((point, index) => {
    const { value, mark } = point;
    const y = index * barRowPx + 14;
    const width = percent(value === null ? 0 : Math.max(0.004, value / most));
    const figure = value !== null ? format(value) : mark ? '' : 'not measured';
    return element(
      'g',
      { class: toneOf(point) },
      element('text', { y }, nameOf(point)),
      element('text', { x: '100%', y, 'text-anchor': 'end' }, figure),
      element('rect', { y: y + 5, width, height: 8, rx: 2 }),
    );
  });
}

function dots({ points, format, isOverTime }: Plot, most: number): Markup[] {
  const [first, last] = [isOverTime ? 0 : 1, Math.max(...points.map(({ x }) => x))];
  const xOf = (x: number): string => percent(0.24 + (0.68 * (x - first)) / (last - first || 1));
  const yOf = (value: number): number => Math.round(bottomPx - ((bottomPx - topPx) * value) / most);
  const grid = [0, most / 2, most].flatMap((value) => [
    element('line', { x1: '22%', x2: '94%', y1: yOf(value), y2: yOf(value) }),
    element(
      'text',
      { x: '20%', y: yOf(value) + 4, 'text-anchor': 'end' },
      value === 0 ? '0' : format(value),
    ),
  ]);
  const ticks = [...new Set([first, Math.round((first + last) / 2), last])].map((x) => {
    const text = !isOverTime ? `host ${x}` : x === 0 ? '0' : roughDuration(x);
    return element('text', { x: xOf(x), y: bottomPx + 18, 'text-anchor': 'middle' }, text);
  });
  const line = (isOverTime ? points : []).flatMap(({ x, value }, index) => {
    const next = points[index + 1];
    if (value === null || next === undefined || next.value === null) return [];
    return element('line', {
      class: 'curve',
      x1: xOf(x),
      y1: yOf(value),
      x2: xOf(next.x),
      y2: yOf(next.value),
    });
  });
  const markedLast = [...points.filter(({ mark }) => !mark), ...points.filter(({ mark }) => mark)];
  const circles = markedLast.flatMap((point) => {
    const { x, value, mark } = point;
    if (value === null) return [];
    const tip = element('title', {}, `${nameOf(point)}: ${format(value)}`);
    return element(
      'circle',
      { class: toneOf(point), cx: xOf(x), cy: yOf(value), r: mark ? 5 : 2 },
      tip,
    );
  });
  return [...grid, ...ticks, ...line, ...circles];
}
