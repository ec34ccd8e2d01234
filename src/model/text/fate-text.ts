// What has become of the VMs of a dead host, in the same words for `host why`, `host show` and the web UI.

/** The gravest comes first. */
const fates = {
  failed: 'not restarted: HA has given up',
  unknown: 'unknown from here: may be running, paused or down',
  waiting: 'waiting for a restart',
  off: 'not restarted, because not protected',
  paused: 'paused until the daemon is back',
  restarting: 'being restarted',
  restarted: 'restarted',
} as const;

interface LostVm {
  readonly name: string;
  readonly fate: keyof typeof fates;
  readonly host: string | null;
}

/** The VMs by what has become of them, such as `restarted on h2`. Those that need the operator come first. */
export function byFate<Vm extends LostVm>(vms: readonly Vm[]): [text: string, vms: Vm[]][] {
  const rank = ({ fate }: Vm) => Object.keys(fates).indexOf(fate);
  const groups = new Map<string, Vm[]>();
  const sorted = vms.toSorted(
    (a, b) => rank(a) - rank(b) || (a.host ?? '').localeCompare(b.host ?? ''),
  );
  for (const vm of sorted) groups.getOrInsertComputed(fateText(vm), () => []).push(vm);
  return [...groups];
}

function fateText({ fate, host }: LostVm): string {
  if (fate !== 'restarted') return fates[fate];
  return host === null ? 'restarted, and off by now' : `restarted on ${host}`;
}
