// The messages about devices. By `storage.ages` hosts exchange the generations of their devices, to detect rollbacks;
// its name and fields call a generation an "age".

import type { Message } from '../../peer/typed-peer.ts';
import type { DeviceRemoval } from '../api/devices.ts';
import type { DeviceGeneration, SeenGeneration } from './generation.ts';

export interface DeviceMessages {
  /** One-way. */
  'storage.ages': Message<{
    /** Generations of the sender's devices, as far as they are durable. */
    readonly ages: readonly DeviceGeneration[];
    /** The generations that the sender has seen of the receiver's devices, or the position that the sender's own
     * journal has reached. */
    readonly remembered: readonly SeenGeneration[];
  }>;
  /** To the device's host, before its removal. The reply is that of `DevicePort.fstabLine`. */
  'storage.fstabLine': Message<{ readonly name: string }, string | null>;
  /** To the device's host. The reply is null, or a refusal with its hint, which an error would lose. */
  'storage.removeDevice': Message<
    DeviceRemoval,
    { readonly text: string; readonly todo: string } | null
  >;
}
