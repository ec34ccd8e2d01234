// The shell commands that take the machine from one layout to another. systemd-networkd makes and sets up interfaces, but
// neither deletes nor rebuilds any, and before version 255 leaves VLANs on a bridge. So those steps come first.
//
// The commands also undo a change that was cut short, so each must do no harm if its interface is missing.

import { quote } from 'shlex';
import { bondText } from '../../model/network/bond-settings.ts';
import { defaultMtu } from '../../model/network/guest-networks.ts';
import {
  bottomUp,
  bridgeVlans,
  type HostLayout,
  macOf,
  mtuOf,
} from '../../model/network/host-layout.ts';
import { vlanRanges } from '../../model/network/vlan-ranges.ts';
import { liveFolder, pinMtus } from './kept-layout.ts';
import { filePrefix } from './networkd-files.ts';

export interface Switch {
  readonly from: HostLayout;
  readonly to: HostLayout;
  /** The folder with the files of `to`. */
  readonly files: string;
  /** Interfaces that change hands, or that were changed by hand. They are built anew, because `from` does not say all about them. */
  readonly rebuilt: readonly string[];
  /** Other interfaces whose files stay. */
  readonly spared: readonly string[];
  readonly isHarmless: boolean;
}

/** What Linux or systemd-networkd cannot change in an interface that exists. */
function identityOf(layout: HostLayout, name: string): string {
  const it = layout[name];
  if (it === undefined) return '';
  const fixed = it.type === 'bond' ? [bondText(it)] : it.type === 'vlan' ? [it.on, it.id] : [];
  return [it.type, macOf(layout, name), ...fixed].join();
}

function* teardown({ from, to, rebuilt }: Switch): Generator<string> {
  for (const name of bottomUp(from).reverse()) {
    if (!rebuilt.includes(name) && identityOf(from, name) === identityOf(to, name)) continue;
    const dev = `dev ${quote(name)}`;
    if (from[name]?.type !== 'port') {
      yield `ip link delete ${dev}`;
      continue;
    }
    // packaging/spare-bond-ports has hidden it from systemd-networkd while it was in a bond.
    yield `rm -f ${quote(`${liveFolder}/04-holdfast-spared-${name}.network`)}`;
    yield `ip link set ${dev} nomaster`;
    yield `ip address flush ${dev}`;
    if (!(name in to)) yield `ip link set ${dev} down mtu ${defaultMtu}`;
  }
}

function* bridges({ from, to }: Switch): Generator<string> {
  for (const [name, old] of Object.entries(from)) {
    if (old.type !== 'bridge' || to[name]?.type !== 'bridge') continue;
    const [before, after] = [bridgeVlans(from, name), bridgeVlans(to, name)];
    if ((before === null) !== (after === null))
      yield `ip link set dev ${quote(name)} type bridge vlan_filtering ${Number(after !== null)}`;
    for (const range of vlanRanges(before?.own ?? [], after?.own))
      yield `bridge vlan delete vid ${range} dev ${quote(name)} self`;
    for (const range of old.uplink === undefined ? [] : vlanRanges(before?.all ?? [], after?.all))
      yield `bridge vlan delete vid ${range} dev ${quote(old.uplink as string)}`;
  }
}

/** A VLAN interface cannot exceed what carries it. So an MTU rises from the port inwards, and falls the other way. */
function* mtus({ from, to }: Switch): Generator<string> {
  const growth = (name: string): number => mtuOf(to, name) - (name in from ? mtuOf(from, name) : 0);
  const names = bottomUp(to);
  for (const name of [
    ...names.filter((it) => growth(it) > 0),
    ...names.filter((it) => growth(it) < 0).reverse(),
  ])
    yield `ip link set dev ${quote(name)} mtu ${mtuOf(to, name)}`;
}

export function switchCommands(change: Switch): string[] {
  const networkd = 'systemd-networkd.service';
  const files = quote(change.files);
  const spared = change.spared.map(
    (name) => `[ "\${file%.*}" = ${quote(`${liveFolder}/${filePrefix}${name}`)} ] || `,
  );
  const copying = [
    `mkdir -p ${liveFolder}`,
    `for file in ${liveFolder}/${filePrefix}*; do [ -e ${files}/"\${file##*/}" ] || ${spared.join('')}rm -f "$file"; done`,
    // A reload leaves an interface alone if its file is untouched.
    `for file in ${files}/*; do [ ! -e "$file" ] || cmp -s "$file" ${liveFolder}/"\${file##*/}" || install -m 644 "$file" ${liveFolder} || failed=yes; done`,
  ];
  const byHand = [...teardown(change), ...bridges(change), ...mtus(change)].map(
    (it) => `${it} 2>/dev/null`,
  );
  const starting = [
    `systemctl reset-failed ${networkd} 2>/dev/null`,
    `systemctl start ${networkd} || failed=yes`,
  ];
  // After the reload, systemd-networkd no longer makes again what is deleted.
  // One that has only just started has read the files, and may not be on D-Bus yet.
  const reloading = [
    `if systemctl is-active --quiet ${networkd}; then networkctl reload || failed=yes; else`,
    ...starting,
    'fi',
  ];
  if (change.isHarmless) return [...copying, ...reloading, ...byHand, pinMtus];
  return [
    `systemctl stop systemd-networkd.socket ${networkd}`,
    ...copying,
    ...byHand,
    ...starting,
    pinMtus,
  ];
}
