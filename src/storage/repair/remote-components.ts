// Creates components on other hosts for a disk that this host has open, and removes those that end up unused.

import { asHoldfastError, isError } from '../../model/errors.ts';
import type { Component, DiskRecord } from '../../model/record.ts';
import type { Environment } from '../../peer/environment.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { pause } from '../../ports/clock.ts';
import type { ComponentMessages, CreateComponent } from '../block/messages.ts';
import type { OpenDisk } from '../disk/open-disk.ts';
import { isDeviceError } from '../mirror/replica-errors.ts';
import type { DeviceBackoff } from '../placement/device-backoff.ts';

const timeoutMs = 60_000;
const abandonRetryMs = 5000;

export interface RemoteComponentsOptions extends Pick<Environment, 'peer' | 'clock'> {
  readonly deviceBackoff: DeviceBackoff;
  /** Null: the disk is not open on this host. */
  readonly openDisk: (record: DiskRecord) => OpenDisk | null;
}

export class RemoteComponents {
  private readonly options: RemoteComponentsOptions;
  private readonly peer: TypedPeer<ComponentMessages>;

  constructor(options: RemoteComponentsOptions) {
    this.options = options;
    this.peer = typedPeer(options.peer);
  }

  async createAll(record: DiskRecord, all: readonly Component[], isThick: boolean): Promise<void> {
    const how = { mustCopyAll: true, ...(isThick && { thick: true as const }) } as const;
    await Promise.all(all.map((component) => this.create(record, component, how)));
  }

  /** Creates the components, then calls `commit` to add them to the record. If that fails they are removed: nobody else
   * knows that they are unused, and their host would reserve space for them as long as the disk is open. */
  createAndCommit(
    record: DiskRecord,
    added: readonly Component[],
    commit: () => Promise<void>,
  ): Promise<void> {
    const created = this.createAll(record, added, record.blueprint.thick === true);
    return this.commitOnce(created, record, added, commit);
  }

  /** Like `createAndCommit`, for a partial replica, which is thin and begins without marks. */
  createPartial(record: DiskRecord, added: Component, commit: () => Promise<void>): Promise<void> {
    return this.commitOnce(this.create(record, added, {}), record, [added], commit);
  }

  private async commitOnce(
    created: Promise<void>,
    record: DiskRecord,
    added: readonly Component[],
    commit: () => Promise<void>,
  ): Promise<void> {
    try {
      await created;
      await commit();
    } catch (error) {
      // If the disk was closed or fenced meanwhile, the record may name the components after all. The next open finds
      // out.
      const mayBeCommitted = isError(error, 'stopped') || isError(error, 'fenced');
      if (!mayBeCommitted) for (const component of added) void this.abandon(record, component);
      throw error;
    }
  }

  /** Asks the component's host to remove it, and retries as long as the disk is open. */
  async abandon(record: DiskRecord, { id, host }: Component): Promise<void> {
    while (this.options.openDisk(record) !== null) {
      try {
        await this.peer.ask(host, 'component.abandon', { component: id }, timeoutMs);
        return;
      } catch {
        await pause(this.options.clock, abandonRetryMs);
      }
    }
  }

  private async create(
    record: DiskRecord,
    component: Component,
    how: Pick<CreateComponent, 'mustCopyAll' | 'thick'>,
  ): Promise<void> {
    const { options } = this;
    const request: CreateComponent = {
      component: component.id,
      object: record.id,
      sizeBytes: component.sizeBytes,
      store: component.store,
      ...how,
      format: 2,
    };
    const startedAtMs = options.clock.now();
    try {
      await this.peer.ask(component.host, 'component.create', request, timeoutMs);
    } catch (error) {
      if (isDeviceError(asHoldfastError(error)))
        options.deviceBackoff.recordFailure(component.store, startedAtMs);
      throw error;
    }
  }
}
