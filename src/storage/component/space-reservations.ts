// Decides whether this host has room for a copy that is to be filled. When a host dies, its copies are made anew
// elsewhere, all at once, by whoever runs the VMs, and each of them sees the same room. Only the host of the device
// sees the requests one after the other. It refuses copies before they would fill the device so far that running guests
// suffer.

import { HoldfastError } from '../../model/errors.ts';
import type { ComponentId, HostId, StoreId } from '../../model/ids.ts';
import type { CreateComponent } from '../block/messages.ts';

export interface SpaceReservationsOptions {
  readonly self: HostId;
  /** Bytes free for copies, less what the copies that records name may still take. May be negative. */
  readonly freeBytesOn: (store: StoreId | undefined) => number;
  readonly isNamed: (component: CreateComponent) => boolean;
}

export class SpaceReservations {
  private readonly options: SpaceReservationsOptions;
  /** Components that are made or being made, and that no record known here names. */
  private readonly unnamed = new Map<ComponentId, CreateComponent>();

  constructor(options: SpaceReservationsOptions) {
    this.options = options;
  }

  /** Reserves room for a copy. Throws `no-capacity` if there is not enough. */
  admit(request: CreateComponent): void {
    const { self, freeBytesOn, isNamed } = this.options;
    let neededBytes = isNamed(request) ? 0 : request.sizeBytes;
    for (const [id, other] of this.unnamed) {
      if (isNamed(other)) this.unnamed.delete(id);
      else if (other.store === request.store) neededBytes += other.sizeBytes;
    }
    const freeBytes = freeBytesOn(request.store);
    if (neededBytes > freeBytes) {
      throw new HoldfastError(
        'no-capacity',
        `${self} has room for ${Math.max(0, Math.floor(freeBytes))} more bytes of copies, beside those that are being made there, and ${neededBytes} are needed`,
      );
    }
    this.unnamed.set(request.component, request);
  }

  /** Frees the room of a component that is gone. */
  release(component: ComponentId): void {
    this.unnamed.delete(component);
  }
}
