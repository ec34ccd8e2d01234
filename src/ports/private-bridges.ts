// The port for private networks: this machine's bridges for them, and their tunnels to the other hosts.

export interface PrivateLayout {
  /** `vni` is null for a network that must have no tunnel. The machine then does not create its bridge either. */
  readonly networks: readonly { readonly bridge: string; readonly vni: number | null }[];
  /** The IP addresses or host names at the ends of the tunnels. */
  readonly own: string;
  readonly peers: readonly string[];
}

/** A port of a private bridge for Ethernet frames. It does not lead to the host's IP stack. */
export interface BridgePort {
  send(frame: Uint8Array): void;
  /** The beginnings of frames that have come in since the last call. */
  receive(): Uint8Array[];
  /** The port must not be used afterwards. */
  close(): void;
}

export interface PrivateBridges {
  /** The machine is brought into this state, and kept in it. Another private bridge goes when no guest is on it. */
  want(layout: PrivateLayout): void;
  /** Why the machine is not in that state; null if nothing has failed. */
  problem(): string | null;
  attach(bridge: string): Promise<BridgePort>;
  /** Leaves the bridges as they are, for the guests and the next daemon. */
  stop(): void;
}
