// This host's own port on each guest bridge, through which it sends and receives probes as a guest would.

import type { HostId } from '../../model/ids.ts';

export interface ProbeFrame {
  /** 0: untagged. */
  readonly vlan: number;
  /** 64 bits in lower-case hexadecimal. */
  readonly token: string;
  /** For sending: it is padded to the largest frame of a card with this MTU. */
  readonly mtu?: number | undefined;
}

export interface ProbePorts {
  /** Sets the VLANs to probe, by bridge. The ports follow in the background. */
  want(vlans: ReadonlyMap<string, readonly number[]>): void;
  /** The wanted VLANs that are ready. None while the bridge has a fault that its links show. */
  vlansOf(bridge: string): readonly number[];
  /** The largest MTU that the port and the bridge's uplink have. */
  mtuOf(bridge: string): number;
  /** A frame that cannot be sent is lost. `isBroadcast`: it takes all ways, whatever the switches have learned. */
  send(bridge: string, to: HostId, frame: ProbeFrame, isBroadcast: boolean): void;
  /** What has come in for this host since the last call. `isComplete` is false if the queue has overflowed. */
  receive(bridge: string): { readonly frames: readonly ProbeFrame[]; readonly isComplete: boolean };
}
