// The part of a probe that travels over the cluster's own networks. See docs/internals/protocols/guest-probes.md.

import type { Message } from '../../peer/typed-peer.ts';

export interface Challenge {
  readonly vlan: number;
  /** The token of the frame that the sender has just sent to the receiver. */
  readonly sent: string;
  /** The token to send back if that frame has arrived. It has not been on the guests' network before. */
  readonly echo: string;
  readonly isBroadcast: boolean;
}

/** The receiver takes part in this VLAN. */
export interface Testimony {
  readonly vlan: number;
  /** Since its own last round trip there, with any host; null if it has had none. */
  readonly silentMs: number | null;
}

export interface ProbeMessages {
  'network.probe': Message<
    {
      readonly bridge: string;
      /** The frames are as large as this MTU allows. Absent: they are small. */
      readonly mtu?: number;
      readonly challenges: readonly Challenge[];
    },
    readonly Testimony[]
  >;
}
