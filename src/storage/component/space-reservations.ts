// Admission control for rebuilds. When a host dies, its replicas are rebuilt all at once by the hosts that run the VMs,
// and each of them sees the same free space. Only the device's own host sees the requests in sequence. It rejects new
// replicas before they would fill the device so far that running guests suffer.

import { HoldfastError } from '../../model/errors.ts';
import type { ComponentId, HostId, StoreId } from '../../model/ids.ts';
import { roundSize } from '../../model/quantities.ts';
import type { CreateComponent } from '../block/messages.ts';

export interface SpaceReservationsOptions {
  readonly self: HostId;
  /** Bytes free for new replicas, less what the replicas named in records may still allocate. May be negative. */
  readonly freeBytesOn: (store: StoreId | undefined) => number;
  readonly isNamed: (component: CreateComponent) => boolean;
  /** The component is thin, and its disk may exceed the free space. Only placement limits those. */
  readonly isOvercommitted?: (component: CreateComponent) => boolean;
}

export class SpaceReservations {
  private readonly options: SpaceReservationsOptions;
  /** Components that exist or are being created, and that no known record names. */
  private readonly unnamed = new Map<ComponentId, CreateComponent>();

  constructor(options: SpaceReservationsOptions) {
    this.options = options;
  }

  /** Reserves space for a replica. Throws `no-capacity` if there is not enough. */
  admit(request: CreateComponent): void {
    const { self, freeBytesOn, isNamed } = this.options;
    if (this.options.isOvercommitted?.(request) === true) return;
    let neededBytes = isNamed(request) ? 0 : request.sizeBytes;
    for (const [id, other] of this.unnamed) {
      if (isNamed(other)) this.unnamed.delete(id);
      else if (other.store === request.store) neededBytes += other.sizeBytes;
    }
    const freeBytes = freeBytesOn(request.store);
    if (neededBytes > freeBytes) {
      throw new HoldfastError(
        'no-capacity',
        `${self} has ${roundSize(Math.max(0, Math.floor(freeBytes)))} free for new replicas; this one and those being created there need ${roundSize(neededBytes)}`,
      );
    }
    this.unnamed.set(request.component, request);
  }

  /** Releases the reservation of a component that was removed. */
  release(component: ComponentId): void {
    this.unnamed.delete(component);
  }
}
