// Which changes of a VM's settings take a protection away. A file or a configuration makes such a change by lacking a line,
// so the plans of `apply` and of the provider point it out.

import { type FilterKind, meetsFilter } from '../network/card-security.ts';

interface Card {
  readonly filter?: FilterKind;
  readonly firewall?: {
    readonly groups?: readonly string[];
    readonly in?: string;
    readonly out?: string;
  };
  readonly user?: boolean;
  readonly restrict?: boolean;
}

const itemsOf = (value: unknown): unknown[] => [value ?? []].flat();
const turnedOff = (from: unknown, to: unknown): boolean => from === true && to !== true;
const shrunk = (from: unknown, to: unknown): boolean =>
  itemsOf(from).some((item) => !itemsOf(to).includes(item));
const isRequired = (affinity: unknown) => (affinity as { required?: boolean } | null)?.required;

const losses: Readonly<Record<string, readonly [(from: unknown, to: unknown) => boolean, string]>> =
  {
    removalLock: [turnedOff, 'its disks can then be removed or replaced'],
    protected: [turnedOff, 'HA no longer restarts it'],
    secureBoot: [turnedOff, 'it then starts unsigned boot loaders'],
    tpm: [turnedOff, 'its guest can no longer unseal keys'],
    template: [turnedOff, 'it can then be started, which changes its disks'],
    freeze: [turnedOff, 'its backups are then as after a power cut'],
    watchdog: [turnedOff, 'its guest loses its watchdog'],
    checks: [shrunk, 'it loses a service check'],
    separate: [shrunk, 'it leaves an anti-affinity group'],
    separateRequired: [turnedOff, 'it may then share a host with its anti-affinity group'],
    affinity: [
      (from, to) => turnedOff(isRequired(from), isRequired(to)),
      'it may then run on any host',
    ],
  };

/** What the VM loses if the setting or the card `key` changes so; null if it loses no protection. */
export function lostProtection(key: string, from: unknown, to: unknown): string | null {
  if (/^nic\d$/.test(key)) return from && to ? lostByCard(from, to) : null;
  const [isLost, text] = losses[key] ?? [];
  return isLost?.(from, to) ? (text ?? null) : null;
}

function lostByCard(from: Card, to: Card): string | null {
  const drops = ({ firewall }: Card) => [firewall?.in !== 'allow', firewall?.out === 'drop'];
  const isOpened = drops(from).some((dropped, at) => dropped && !drops(to)[at]);
  const lost = [
    from.firewall && !to.firewall && 'its firewall',
    from.firewall && to.firewall && isOpened && "its firewall's default of drop",
    to.firewall && shrunk(from.firewall?.groups, to.firewall.groups) && 'a firewall group',
    !meetsFilter(to.filter, from.filter) && `its ${from.filter?.toUpperCase()} address filter`,
    to.user && turnedOff(from.restrict, to.restrict) && '`restrict`',
  ].filter(Boolean);
  return lost.length === 0 ? null : `the card loses ${lost.join(' and ')}`;
}
