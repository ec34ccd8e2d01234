// The forms of the availability report that the command and the web UI share.

import { type OutageCause, outageCauseNames, outageCauses } from './outage-causes.ts';

const times = ['up', 'unplanned', 'planned', 'off', 'unknown'] as const;

type Times = Readonly<Record<`${(typeof times)[number]}Ms`, number>>;

/** The figures of one VM, or of all. */
export interface Figures extends Times {
  readonly uptimePercent: number | null;
  readonly ongoing?: 'down' | 'unknown';
  readonly causes: readonly {
    readonly cause: OutageCause;
    readonly isPlanned: boolean;
    readonly count: number;
    readonly downMs: number;
  }[];
}

interface Row extends Figures {
  readonly vm: string;
  readonly name: string;
  readonly isRemoved: boolean;
}

interface Report {
  readonly since: number;
  readonly until: number;
  readonly vms: readonly Row[];
}

/** Rounded down to three decimals; null if the VM was never meant to run. */
export function uptimePercentOf({ upMs, plannedMs, unplannedMs }: Times): number | null {
  const wantedMs = upMs + plannedMs + unplannedMs;
  // The sums of many VMs are too large for an exact product of numbers.
  return wantedMs === 0 ? null : Number((100_000n * BigInt(upMs)) / BigInt(wantedMs)) / 1000;
}

/** The times and outages of the VMs, added up. */
export function totalOf(vms: readonly Figures[]): Figures {
  const sum = <Item>(items: readonly Item[], of: (item: Item) => number) =>
    items.reduce((total, item) => total + of(item), 0);
  const sums = Object.fromEntries(
    times.map((time) => [`${time}Ms`, sum(vms, (vm) => vm[`${time}Ms`])]),
  ) as Times;
  const outages = vms.flatMap((vm) => vm.causes);
  const causes = outageCauseNames.flatMap((cause) => {
    const own = outages.filter((one) => one.cause === cause);
    const [count, downMs] = [sum(own, (one) => one.count), sum(own, (one) => one.downMs)];
    const { isPlanned } = outageCauses[cause];
    return own.length === 0 ? [] : [{ cause, isPlanned, count, downMs }];
  });
  return { uptimePercent: uptimePercentOf(sums), ...sums, causes };
}

/** VMs that are or may be down now come first. Then by uptime, then by unplanned downtime. VMs that were never meant to run come last. */
export function worstFirst<Vm extends Figures>(vms: readonly Vm[]): Vm[] {
  const uptime = (vm: Vm) => vm.uptimePercent ?? 101;
  const rank = ({ ongoing }: Vm) => ['down', 'unknown', undefined].indexOf(ongoing);
  return vms.toSorted(
    (a, b) => rank(a) - rank(b) || uptime(a) - uptime(b) || b.unplannedMs - a.unplannedMs,
  );
}

export function uptimeText({ uptimePercent, ongoing }: Figures): string {
  const percent = uptimePercent === null ? '-' : `${uptimePercent.toFixed(3)}%`;
  if (ongoing === undefined) return percent;
  return `${percent} (${ongoing === 'down' ? 'down now' : 'may be down now'})`;
}

export function causesText({ causes }: Figures, duration: (ms: number) => string): string {
  return causes
    .map(
      ({ cause, count, downMs }) => `${outageCauses[cause].title}: ${count} (${duration(downMs)})`,
    )
    .join(', ');
}

/** For CSV: the head, and one row for each VM. */
export function availabilityRows(
  { since, until, vms }: Report,
  timeText: (at: number) => string,
): (string | number)[][] {
  const head = [
    ...'name id removed since until uptimePercent'.split(' '),
    ...times.map((time) => `${time}Seconds`),
    ...outageCauseNames.flatMap((cause) => [`${cause}Count`, `${cause}Seconds`]),
  ];
  const rows = vms.map((vm) => [
    vm.name,
    vm.vm,
    String(vm.isRemoved),
    timeText(since),
    timeText(until),
    vm.uptimePercent ?? '',
    ...times.map((time) => vm[`${time}Ms`] / 1000),
    ...outageCauseNames.flatMap((cause) => {
      const { count = 0, downMs = 0 } = vm.causes.find((it) => it.cause === cause) ?? {};
      return [count, downMs / 1000];
    }),
  ]);
  return [head, ...rows];
}
