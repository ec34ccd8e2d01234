// The names and error texts that a report leaves out. They are shown beside it, and never go into it.

import { steps } from '../model/qualification/steps.ts';
import { capitalised } from '../model/text/state-words.ts';
import type { Qualification } from '../schema/cluster/qualification.ts';

export const legendTitle = 'Names and details (not part of the report)';

type Legend = Qualification['legend'];

export function legendLines(legend: Legend): string[] {
  return [...nameLines(legend), ...detailLines(legend.details)];
}

function nameLines({ hosts, bridges }: Legend): string[] {
  return [
    ...hosts.map(({ name, devices }, index) =>
      [`Host ${index + 1} is ${name}`, ...numbered('device', devices)].join(', '),
    ),
    ...numbered('Bridge', bridges),
  ];
}

/** Only what a reader needs for the findings: the names of the hosts and bridges, of the devices that findings are about,
 * and the exact words of failures. A finding of `doctor` without a cause says too little without them too. */
export function briefLegendLines({ report: { findings }, legend }: Qualification): string[] {
  const devices = findings.flatMap(({ hosts: [host], device }) => {
    const name = host && device && legend.hosts[host - 1]?.devices[device - 1];
    return name ? `Device ${device} of host ${host} is ${name}` : [];
  });
  const hosts = legend.hosts.map(({ name }) => name);
  const names = [numbered('host', hosts), numbered('bridge', legend.bridges)];
  const needed = legend.details.filter(({ finding }) => {
    const { severity, code, cause } = findings[(finding ?? 0) - 1] ?? {};
    return severity === 'failed' || (code === 'doctor' && cause === undefined);
  });
  return [
    ...names.filter((all) => all.length > 0).map((all) => capitalised(all.join(', '))),
    ...new Set(devices),
    ...detailLines(needed.filter(isAmongFirst)),
  ];
}

const maxBriefDetails = 3;

function isAmongFirst(
  { finding }: Legend['details'][number],
  index: number,
  all: Legend['details'],
): boolean {
  return all.slice(0, index).filter((it) => it.finding === finding).length < maxBriefDetails;
}

function detailLines(details: Legend['details']): string[] {
  const lines = details
    .toSorted((a, b) => (a.finding ?? Number.MAX_VALUE) - (b.finding ?? Number.MAX_VALUE))
    .map(
      ({ step, finding, text }) => `${finding ? `Finding ${finding}` : steps[step].title}: ${text}`,
    );
  return [...new Set(lines)];
}

function numbered(noun: string, names: readonly string[]): string[] {
  return names.map((name, index) => `${noun} ${index + 1} is ${name}`);
}
