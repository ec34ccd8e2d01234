import { expect, it } from 'vitest';
import { sampleReport } from '../../test/support/qualification-report.ts';
import { reportFiles } from './page.ts';

const { html } = reportFiles;
const brokenFigure = /NaN|Infinity|undefined|null/;

it('keeps what a firmware says as text, and refers to nothing outside', () => {
  const page = html(sampleReport(3, 2, () => '"></td><script>&amp;\u202e'));
  expect(page).toContain('&#60;script&#62;&#38;amp;\\u202e');
  expect(page).not.toMatch(/<script|<link|src=|href=|url\(|@import|\u202e/);
});

it('counts the cuts of a device, and never calls it safe', () => {
  const report = { ...sampleReport(3, 1), load: null, leases: null };
  const devices = report.devices.map((it) =>
    it.host === 3 ? { ...it, cuts: 1, lostWrites: 5, accepted: true } : it,
  );
  const page = html({ ...report, devices });
  expect(page).toMatch(/no loss in 3 cuts.*not tested.*lost 5 writes in 1 cut, accepted/);
  expect(page).not.toMatch(/\bsafe/);
});

it('judges the fast profile only with leases, and names the duration of the load', () => {
  const report = sampleReport(3, 1);
  expect(html(report)).toMatch(/10 min of load.*is safe here/);
  expect(html({ ...report, leases: { ...report.leases!, fastIsSafe: false } })).toContain(
    'is not safe here',
  );
  expect(html({ ...report, leases: null })).toContain('no verdict');
});

it('draws only what was measured', () => {
  const report = sampleReport(3, 2, () => null);
  const page = html({
    ...report,
    devices: report.devices.map((it) => ({ ...it, speed: null })),
    links: report.links.map((it) => ({ ...it, bytesPerSecond: null, mtu: null, pathMtu: null })),
    guests: report.guests.map((it) => ({ ...it, speed: null })),
    failovers: [{ host: 1, guests: 1, runsAfterMs: null }],
    load: { ...report.load!, samples: [{ atMs: 0, writesPerSecond: 0, marginMs: null }] },
    leases: null,
  });
  expect(page).not.toMatch(brokenFigure);
  expect(page.match(/<svg/g)).toHaveLength(1);
  expect(page).toContain('not all came back');
});

it('names the slow one among 768 devices, in plots that stay small', () => {
  const page = html(sampleReport(64, 12));
  expect(page).toContain('Marked: host 2, device 12 (finding 1)<');
  expect(page).not.toMatch(brokenFigure);
  expect(page).not.toContain('<rect');
  expect(page.length).toBeLessThan(2 ** 20);
});
