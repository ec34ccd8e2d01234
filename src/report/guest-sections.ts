// The sections of a report on the test guests: their speed, migrations, failovers, load and leases.

import { rateText, timeText } from '../model/qualification/figures.ts';
import { counted } from '../model/text/counted.ts';
import { roughDuration } from '../model/text/rough-duration.ts';
import type { QualificationReport as Report } from '../schema/cluster/qualification-report.ts';
import { blank, countText, type Section, shown } from './section.ts';

export function guestSections(report: Report): Section[] {
  const guests: Section['rows'] = report.guests.map(({ host, accelerator, bootMs }) => ({
    Host: `${host}`,
    'Runs on': accelerator === 'kvm' ? 'KVM' : [`emulation (${accelerator})`, 'warning'],
    'Answered after': timeText(bootMs),
  }));
  const migrations = report.migrations.map((it) => ({
    Hosts: `${it.from} to ${it.to}`,
    Duration: timeText(it.durationMs),
    'Guest paused for': shown(it.downtimeMs, timeText),
  }));
  return [
    { title: 'Guests', rows: guests },
    speedSection(report),
    { title: 'Migrations', rows: migrations },
    failoverSection(report),
    ...loadSection(report),
  ];
}

const measures = [
  { key: 'writeBytesPerSecond', head: 'Write', title: 'Sequential writes', format: rateText },
  { key: 'writesPerSecond', head: '4K writes/s', title: 'Random 4K writes/s', format: countText },
  { key: 'flushMs', head: 'Flush', title: 'Flush time (less is better)', format: timeText },
] as const;

function speedSection({ guests, devices, storage }: Report): Section {
  const lines = guests.flatMap(({ host, speed }) => {
    if (speed === null) return [];
    const raw = devices.flatMap((it) => (it.host === host && it.speed ? [it.speed] : []));
    return [
      { host, kind: 'guest', speeds: [speed] },
      { host, kind: 'raw', speeds: raw },
    ].filter(({ speeds }) => speeds.length > 0);
  });
  const median = (
    { speeds }: (typeof lines)[number],
    key: (typeof measures)[number]['key'],
  ): number => {
    const sorted = speeds.map((it) => it[key]).sort((a, b) => a - b);
    const middle = (sorted.length - 1) / 2;
    return ((sorted[Math.floor(middle)] ?? 0) + (sorted[Math.ceil(middle)] ?? 0)) / 2;
  };
  const path =
    storage === 'ceph'
      ? "The guests' disks are on Ceph, and do not use these devices."
      : "A guest's write waits for all replicas of its disk.";
  return {
    title: 'Speed in a guest, beside the raw drives',
    notes: [`"Raw" is the median of the devices of the same host. ${path}`],
    plots: measures.map(({ key, title, format }) => ({
      title: `${title}, raw in grey`,
      format,
      points: lines.map((it) => ({
        label: `host ${it.host}, ${it.kind}`,
        x: it.host,
        value: median(it, key),
        isReference: it.kind === 'raw',
      })),
    })),
    rows: lines.map((it) => ({
      Host: `${it.host}`,
      Measured: it.kind,
      ...Object.fromEntries(
        measures.map(({ key, head, format }) => [head, format(median(it, key))]),
      ),
    })),
  };
}

function failoverSection({ failovers }: Report): Section {
  const lost = 'not all came back';
  const points = failovers.map(({ host, runsAfterMs: value }) => ({
    label: `host ${host}`,
    x: host,
    value,
    mark: value === null ? lost : undefined,
  }));
  return {
    title: 'Failovers',
    plots: [{ title: 'From the failure until the last guest ran again', format: timeText, points }],
    rows: failovers.map(({ host, guests, runsAfterMs }) => ({
      'Failed host': `${host}`,
      Guests: `${guests}`,
      'Ran again after': runsAfterMs === null ? [lost, 'danger'] : timeText(runsAfterMs),
    })),
  };
}

/** Null if there was no load, or the run goes on: the drills count, too. */
export function fastVerdict({ load, leases, outcome }: Report): string | null {
  if (load === null || outcome === 'running') return null;
  if (leases === null)
    return 'There is no verdict on the timing profile `fast`, because the leases were not watched on all hosts to the end.';
  const { fastIsSafe, delayMs, fastLimitMs } = leases;
  return `Judged by ${roughDuration(load.durationMs)} of load, the timing profile \`fast\` is ${fastIsSafe ? 'safe' : 'not safe'} here: the longest delay was ${timeText(delayMs)}, and the limit is ${timeText(fastLimitMs)}.`;
}

function loadSection({ load, leases }: Report): Section[] {
  if (load === null || load.samples.length === 0) return [];
  const over = (key: 'writesPerSecond' | 'marginMs') => ({
    isOverTime: true as const,
    points: load.samples.map((it) => ({
      label: roughDuration(it.atMs),
      x: it.atMs,
      value: it[key],
    })),
  });
  const row = {
    Load: `${counted(load.guests, 'guest')} for ${roughDuration(load.durationMs)}`,
    Writes: countText(load.writes),
    Profile: leases?.profile ?? blank,
    'Smallest margin': shown(leases?.marginMs, timeText),
    'Ideal margin': shown(leases?.idealMarginMs, timeText),
    'Longest delay': shown(leases?.delayMs, timeText),
  };
  const plots = [
    { title: 'Flushed writes/s of all guests', format: countText, ...over('writesPerSecond') },
    { title: 'Smallest margin of a lease', format: timeText, ...over('marginMs') },
  ];
  const notes = [
    'The margin is the time that a lease has left when it is renewed. At 0, its guest is paused.',
  ];
  return [{ title: 'Load and leases', notes, plots, rows: [row] }];
}
