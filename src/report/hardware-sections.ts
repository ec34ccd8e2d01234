// The sections of a report on hosts, devices, links and networks.

import { hostsText, rateText, timeText } from '../model/qualification/figures.ts';
import { roundSize } from '../model/quantities.ts';
import { counted } from '../model/text/counted.ts';
import type {
  QualificationFinding as Finding,
  QualificationReport as Report,
} from '../schema/cluster/qualification-report.ts';
import { blank, type Cell, countText, type Section, shown } from './section.ts';

type Device = Report['devices'][number];

export function hardwareSections(report: Report): Section[] {
  return [
    ...hostSections(report),
    ...deviceSections(report),
    linkSection(report),
    networkSection(report),
  ];
}

function markOf({ findings }: Report, isAbout: (finding: Finding) => boolean): string | undefined {
  const index = findings.findIndex(isAbout);
  return index === -1 ? undefined : `finding ${index + 1}`;
}

/** Equal texts appear once, with their count. */
function tally(texts: readonly (string | null)[]): string {
  if (texts.every((text) => text === null)) return blank;
  const entries = [...new Set(texts)].map((text) => {
    const { length } = texts.filter((it) => it === text);
    return `${length > 1 ? `${length} x ` : ''}${text ?? 'unknown'}`;
  });
  return entries.join('; ');
}

/** Neighbours with equal rows share one, such as `1-32`, so that the odd host stands out. */
function byHosts(
  { hosts }: Report,
  rowOf: (host: Report['hosts'][number]) => Record<string, string>,
): Section['rows'] {
  const runs: { first: number; last: number; row: Record<string, string> }[] = [];
  for (const it of hosts) {
    const [row, run] = [rowOf(it), runs.at(-1)];
    if (run && JSON.stringify(run.row) === JSON.stringify(row)) run.last = it.host;
    else runs.push({ first: it.host, last: it.host, row });
  }
  return runs.map(({ first, last, row }) => ({
    Hosts: first === last ? `${first}` : `${first}-${last}`,
    ...row,
  }));
}

function hostSections(report: Report): Section[] {
  const hosts = report.hosts.map((it) => ({
    Host: `${it.host}${it.witness ? ' (witness)' : ''}`,
    Processor: it.processor ?? blank,
    CPUs: shown(it.cpus),
    Memory: shown(it.memoryBytes, roundSize),
    'One core compresses': shown(it.compressedBytesPerSecond, rateText),
  }));
  const machines = byHosts(report, (it) => ({
    Model: it.machine ?? blank,
    Firmware: it.firmware ?? blank,
    'Network cards': tally(it.cards),
  }));
  const software = byHosts(report, (it) => ({
    System: it.os ?? blank,
    Kernel: it.kernel ?? blank,
    QEMU: it.qemu ?? blank,
    Holdfast: it.holdfast ?? blank,
  }));
  return [
    { title: 'Hosts', rows: hosts },
    { title: 'Machines', rows: machines },
    { title: 'Software', rows: software },
  ];
}

function cutsCell({ cuts, lostWrites, accepted }: Device): Cell {
  if (lostWrites === 0) return cuts === 0 ? 'not tested' : `no loss in ${counted(cuts, 'cut')}`;
  const text = `lost ${counted(lostWrites, 'write')} in ${counted(cuts, 'cut')}`;
  return accepted ? [`${text}, accepted`, 'warning'] : [text, 'danger'];
}

function deviceSections(report: Report): Section[] {
  const devices = report.devices.map((it) => ({
    ...it,
    place: { Host: `${it.host}`, Device: `${it.device}` },
    mark: markOf(
      report,
      ({ step, hosts, device }) =>
        step === 'devices' && device === it.device && hosts.includes(it.host),
    ),
  }));
  const points = (key: keyof NonNullable<Device['speed']>) =>
    devices.map(({ host, device, speed, mark }) => ({
      label: `host ${host}, device ${device}`,
      x: host,
      value: speed?.[key] ?? null,
      mark,
    }));
  const drives: Section = {
    title: 'Devices',
    notes: devices.some((it) => it.cuts > 0 && it.lostWrites === 0)
      ? ['A cut without a loss is no proof: a drive that ignores flushes can be lucky.']
      : [],
    rows: devices.map((it) => ({
      ...it.place,
      Class: it.class,
      Size: roundSize(it.totalBytes),
      Model: tally(it.drives.map(({ model }) => model)),
      Firmware: tally(it.drives.map(({ firmware }) => firmware)),
      Cache: tally(it.drives.map(({ writeCache }) => writeCache)),
      'Power cuts': cutsCell(it),
    })),
  };
  const speeds: Section = {
    title: 'Speed of devices',
    plots: [
      { title: 'Flush time (less is better)', format: timeText, points: points('flushMs') },
      { title: 'Sequential writes', format: rateText, points: points('writeBytesPerSecond') },
    ],
    rows: devices.map(({ place, speed, mark }) => ({
      ...place,
      Read: shown(speed?.readBytesPerSecond, rateText),
      Write: shown(speed?.writeBytesPerSecond, rateText),
      '4K writes/s': shown(speed?.writesPerSecond, countText),
      Flush: shown(speed?.flushMs, timeText),
      'Longest flush': shown(speed?.longestFlushMs, timeText),
      See: mark ? [mark, 'warning'] : blank,
    })),
  };
  return devices.some(({ speed }) => speed) ? [drives, speeds] : [drives];
}

/** A finding does not say which network or direction it is about, so no link is marked. */
function linkSection({ links }: Report): Section {
  const names = { storage: 'storage', ha: 'HA' };
  return {
    title: 'Links',
    plots: Object.entries(names).map(([network, name]) => ({
      title: `Bandwidth on the ${name} network`,
      format: rateText,
      points: links
        .filter((it) => it.network === network)
        .map((it) => ({
          label: `host ${it.from} to ${it.to}`,
          x: it.from,
          value: it.bytesPerSecond,
        })),
    })),
    rows: links.map((it) => ({
      Network: names[it.network],
      Hosts: `${it.from} to ${it.to}`,
      Bandwidth: shown(it.bytesPerSecond, rateText),
      'Round trip': shown(it.roundTripMs, timeText),
      MTU: shown(it.mtu),
      'Largest packet':
        it.pathMtu !== null && it.pathMtu < (it.mtu ?? 0)
          ? [`${it.pathMtu}`, 'warning']
          : shown(it.pathMtu),
    })),
  };
}

function networkSection({ networks }: Report): Section {
  return {
    title: 'Networks of guests',
    rows: networks.map(({ bridge, vlan, mtu, reached, missing }) => ({
      Bridge: `${bridge}`,
      VLAN: vlan === 0 ? 'untagged' : `${vlan}`,
      MTU: `${mtu}`,
      'Reached by': counted(reached.length, 'host'),
      'Missing on': missing.length === 0 ? blank : [hostsText(missing), 'danger'],
    })),
  };
}
