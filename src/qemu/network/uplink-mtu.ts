// Finds a bridge whose uplink is too small for its guests' frames. A bridge forwards a frame if it fits the port by which it
// leaves, so the bridge's own MTU only says what guests may expect.

import { defaultMtu, type NetworkFault } from '../../model/network/guest-networks.ts';
import type { Tap } from '../run-files.ts';
import type { Link } from './links.ts';

/** `uplinks` are those that forward, and `taps` those of all running guests. */
export function mtuFault(
  bridge: Link,
  uplinks: readonly string[],
  links: ReadonlyMap<string, Link>,
  taps: readonly Tap[] = [],
): NetworkFault | null {
  if (uplinks.length === 0) return null;
  const passing = Math.max(...uplinks.map((name) => links.get(name)?.mtu ?? 0));
  // A tap keeps the MTU that the bridge had when it was attached. If that was small, the guest is set up for it.
  const needed = taps.map(({ name, mtu }) => {
    const link = links.get(name);
    return link?.master === bridge.name ? (mtu ?? Math.min(defaultMtu, link.mtu)) : 0;
  });
  if (passing >= Math.max(bridge.mtu, ...needed)) return null;
  return { bridge: bridge.name, cause: 'mtu', mtu: passing + 1 };
}
