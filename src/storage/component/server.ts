// Serves the writers of open components (`block/messages.ts`). Reads, writes and flushes go through the scheduler,
// without a promise. Creation and removal are in `requests/inventory-server.ts`.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { features } from '../../model/features.ts';
import type { ComponentId, HostId } from '../../model/ids.ts';
import { compareFences } from '../../model/record.ts';
import type { Environment } from '../../peer/environment.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedReply, typedPeer } from '../../peer/typed-peer.ts';
import { releaseBuffer } from '../../ports/buffers.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import { type Done } from '../block/block-device.ts';
import { bytesOf } from '../block/entries.ts';
import { GrainHashes } from '../block/grain-hashes.ts';
import {
  type ComponentMessages,
  decodeRanges,
  decodeRegions,
  encodePieces,
  encodeRanges,
  encodeRegions,
  type FenceComponent,
  type FenceResponse,
  type FlushComponent,
  type HashComponent,
  type MayBeRepair,
  maxQueriedPages,
  maxQueriedRegions,
  maxSurveyedRanges,
  type QueryEmpty,
  type QueryPieces,
  type ReadComponent,
  type ReserveComponent,
  type WriteComponent,
  type ZeroComponent,
} from '../block/messages.ts';
import { coveredBytes } from '../block/range-lists.ts';
import { isLarge } from '../block/stream-window.ts';
import type { OpenComponent } from './component.ts';
import { componentError } from './errors.ts';
import type { OpenComponents } from './open-components.ts';
import { Responder, type ResponderOptions } from './requests/responder.ts';
import type { RingUse } from './ring/ring.ts';
import type { RequestKind } from './scheduling/device-queues.ts';
import type { DeviceScheduler, Ended } from './scheduling/device-scheduler.ts';

type Reply = TypedReply<null>;

/** All resyncs in a queue share the turns of one component, however many hosts send them. */
const repairFlow = {};

interface ServerOptions extends Pick<Environment, 'self' | 'log' | 'probe'> {
  readonly pool: ResponderOptions['pool'];
  readonly open: OpenComponents;
  readonly scheduler: DeviceScheduler;
  /** The feature level that a build must support to open this host's store. */
  readonly floor: () => number;
}

export class ComponentServer {
  private readonly options: ServerOptions;
  private readonly self: HostId;
  private readonly responder: Responder;
  /** The components to which a guest has made a small write since its last flush. */
  private readonly uncommitted = new WeakSet<OpenComponent>();

  constructor(options: ServerOptions) {
    this.options = options;
    this.self = options.self;
    this.responder = new Responder(options);
  }

  listen(untyped: Pick<Peer, 'on'>): void {
    const peer = typedPeer<ComponentMessages>(untyped as Peer);
    const { open } = this.options;
    peer.on('component.take', (from, request, _payload, reply) =>
      this.openAndFence(from, request, reply),
    );
    peer.on('component.reserve', (_from, body, _payload, reply) => this.reserve(body, reply));
    peer.on('component.read', (_from, request, _payload, reply) => this.read(request, reply));
    peer.on('component.hash', (_from, request, bytes, reply) => this.hash(request, bytes, reply));
    peer.on('component.empty', (_from, request, bytes, reply) => this.empty(request, bytes, reply));
    peer.on('component.write', (_from, request, bytes, reply) => this.write(request, bytes, reply));
    peer.on('component.zero', (_from, request, _payload, reply) => this.zero(request, reply));
    peer.on('component.flush', (_from, request, _payload, reply) => this.flush(request, reply));
    peer.on('component.clear', (_from, { component, token, ...versions }, payload) => {
      open.get(component)?.noteVersions(token, versions);
      open.get(component)?.clearIntent(token, decodeRegions(payload));
    });
    peer.on('component.equal', (_from, { component, token, ...versions }, payload) => {
      open.get(component)?.noteVersions(token, versions);
      open.get(component)?.markEqual(token, decodeRegions(payload));
    });
    peer.on('component.pieces', (_from, request, _payload, reply) => this.pieces(request, reply));
    peer.on('component.digests', (_from, { component, token, first, count }, _payload, reply) =>
      this.whileOpen(component, reply, async (one) => [
        null,
        bytesOf(await one.queries.digests(token, first, Math.min(count, maxQueriedPages))),
      ]),
    );
    peer.on('component.entries', (_from, { component, token, page }, _payload, reply) =>
      this.whileOpen(component, reply, async (one) => [
        null,
        bytesOf(await one.queries.entries(token, page)),
      ]),
    );
    peer.on('component.convert', (_from, request, _payload, reply) =>
      this.whileOpen(request.component, reply, async (one) => {
        await open.convert(request.component, one, request, () => reply.working());
        return [null];
      }),
    );
    peer.on('component.inspect', (_from, { component }, _payload, reply) =>
      this.responder.respond(reply, component, this.options.pool.holding(component), async () => [
        await open.inspect(component),
      ]),
    );
  }

  private get ringUse(): RingUse {
    const { floor, probe } = this.options;
    if (floor() < features.ring.level) return 'never';
    return probe.forcesRings === true ? 'always' : 'onDemand';
  }

  private whileOpen(
    id: ComponentId,
    reply: Reply,
    action: (component: OpenComponent) => Promise<[body: null, payload?: Uint8Array]>,
  ): void {
    const component = this.usable(id, reply);
    if (component === null) return;
    action(component).then(
      ([body, payload]) => reply.ok(body, payload),
      (error: unknown) => reply.fail(componentError(error, `component ${id} on ${this.self}`)),
    );
  }

  private pieces({ component, token, first, count }: QueryPieces, reply: Reply): void {
    try {
      const usable = this.usable(component, reply);
      const masks = usable?.queries.pieces(token, first, Math.min(count, maxQueriedRegions));
      if (masks !== undefined) reply.ok(null, encodePieces(masks));
    } catch (error) {
      reply.fail(asHoldfastError(error));
    }
  }

  private read(request: ReadComponent, reply: Reply): void {
    const { token, offset, length, isUnchecked, isLast } = request;
    const adopt = isUnchecked ? 'unchecked' : isLast ? 'last' : request.adopt === true;
    this.inTurn(request, 'read', length, reply, (component, ended) =>
      component.read(token, offset, length, adopt, (error, bytes) => {
        ended(error === null);
        if (error !== null) return reply.fail(this.withHost(error));
        reply.ok(null, bytes);
        releaseBuffer(bytes);
      }),
    );
  }

  private hash(request: HashComponent, payload: Uint8Array, reply: Reply): void {
    const accepted = new GrainHashes(new Uint8Array(payload));
    releaseBuffer(payload);
    this.inTurn(request, 'read', request.length, reply, (component, ended) => {
      component.queries.hashes(request.token, request, accepted).then(
        ({ bytes }) => {
          ended(true);
          reply.ok(null, bytes);
        },
        (error: unknown) => {
          ended(false);
          reply.fail(componentError(error, `component ${request.component} on ${this.self}`));
        },
      );
    });
  }

  /** Takes no turn on the device: it makes few small calls at a time, and a seek that waits would hold the turn. */
  private empty(request: QueryEmpty, payload: Uint8Array, reply: TypedReply<number>): void {
    const { component, token, offset, length } = request;
    const parts = decodeRanges(payload);
    releaseBuffer(payload);
    if (parts === null || parts.length > maxSurveyedRanges)
      return reply.fail(new HoldfastError('bad-request', `invalid ranges of ${component}`));
    const usable = this.usable(component, reply);
    if (usable === null) return;
    const { scheduler, pool } = this.options;
    const ended = scheduler.began(pool.holding(component).disk, reply.working);
    const endsAtData = parts.length === 0;
    usable.queries.survey(token, endsAtData ? [{ offset, length }] : parts, endsAtData).then(
      (found) => {
        ended(true);
        reply.ok(coveredBytes(found, request), encodeRanges(found.used));
      },
      (error: unknown) => {
        ended(false);
        reply.fail(componentError(error, `component ${component} on ${this.self}`));
      },
    );
  }

  private write(
    request: WriteComponent,
    bytes: Uint8Array,
    reply: TypedReply<number | null>,
  ): void {
    const { token, offset, fua, badBytes, entry } = request;
    const { scheduler } = this.options;
    this.inTurn(request, 'write', bytes.length, reply, (component, ended, disk) => {
      if (request.isRepair !== true && !isLarge(bytes.length)) {
        if (fua) scheduler.queuesOf(disk).committing();
        else this.uncommitted.add(component);
      }
      const done: Done = (error) => {
        ended(error === null);
        if (error !== null) return reply.fail(error);
        releaseBuffer(bytes);
        reply.ok(scheduler.windowBytes(disk, bytes.length));
      };
      if (fua) component.noteVersions(token, request, this.ringUse);
      if (badBytes === undefined) return component.write(token, offset, bytes, fua, done);
      const remains = {
        ...(bytes.length === badBytes && { bytes }),
        ...(entry !== undefined && { entry }),
      };
      component.writeBad(token, offset, badBytes, done, remains);
    });
  }

  private zero(request: ZeroComponent, reply: Reply): void {
    const { token, offset, length, unmap } = request;
    this.inTurn(
      request,
      unmap ? 'discard' : 'write',
      unmap ? 0 : length,
      reply,
      (component, ended) => {
        if (request.isOnlyMark === true)
          return component.mark(token, offset, length, completion(ended, reply));
        if (request.fua) component.noteVersions(token, request, this.ringUse);
        component.zero(token, offset, length, request, completion(ended, reply));
      },
    );
  }

  private flush(request: FlushComponent, reply: TypedReply<number | null>): void {
    const { scheduler, pool, open } = this.options;
    const component = this.usable(request.component, reply);
    if (component === null) return;
    const { disk } = pool.holding(request.component);
    if (this.uncommitted.delete(component)) scheduler.queuesOf(disk).committing();
    const ended = scheduler.began(disk, reply.working);
    const flushed: Done = (error) => {
      ended(error === null);
      if (error !== null) return reply.fail(error);
      open.failedSyncs.delete(request.component);
      reply.ok(component.durableVersion);
    };
    component.noteVersions(request.token, request, this.ringUse);
    component.flush(request.token, flushed, request.isLast);
  }

  /** Starts a request when it is its turn on the device, and a write when its component has room. The token is checked
   * only then, so a request that was queued before another writer fenced the component does not land afterwards. */
  private inTurn(
    { component: id, isRepair, sharePercent }: MayBeRepair & { readonly component: ComponentId },
    kind: RequestKind,
    bytes: number,
    reply: Pick<Reply, 'fail' | 'working'>,
    start: (component: OpenComponent, ended: Ended, disk: LocalDisk) => void,
  ): void {
    const queuedFor = this.usable(id, reply);
    if (queuedFor === null) return;
    const { scheduler, pool } = this.options;
    const { disk } = pool.holding(id);
    const flow = isRepair === true ? repairFlow : queuedFor;
    const begin = (ended: Ended): void => {
      const component = this.usable(id, reply);
      if (component === null) return ended(false);
      try {
        start(component, ended, disk);
      } catch (thrown) {
        // The caller may be the completion of another disk's request.
        ended(false);
        reply.fail(asHoldfastError(thrown));
      }
    };
    const admit = (ended: Ended): void => {
      const component = kind === 'write' ? this.options.open.get(id) : undefined;
      if (component === undefined) return begin(ended);
      component.writeBack.isNarrow = scheduler.queuesOf(disk).hasCommits;
      component.writeBack.admit(isRepair === true, bytes, () => begin(ended));
    };
    scheduler.enqueue(disk, flow, kind, bytes, reply.working, admit, sharePercent);
  }

  private reserve({ component: id, fence, ...growth }: ReserveComponent, reply: Reply): void {
    const { pool, scheduler } = this.options;
    const component = this.usable(id, reply);
    if (component === null) return;
    const device = pool.holding(id);
    this.responder.respond(reply, id, device, async () => {
      if (compareFences(fence, component.meta.fence) !== 0) {
        throw new HoldfastError('fenced', `component ${id} was opened by another writer`);
      }
      // Growing closes it, which would lose what only its open files still have.
      if (component.damage !== null && growth.sizeBytes > component.meta.sizeBytes)
        throw component.damage;
      const ended = scheduler.began(device.disk, reply.working);
      await component.reservation.set(growth, () => reply.working()).finally(() => ended(false));
      return [null];
    });
  }

  private openAndFence(
    from: HostId,
    request: FenceComponent,
    reply: TypedReply<FenceResponse>,
  ): void {
    const { pool, open, scheduler, log } = this.options;
    const { component: id, fence, growth } = request;
    const device = pool.holding(id);
    this.responder.respond(reply, id, device, async () => {
      // Fencing waits for the requests that an older writer has in flight.
      const mayAwaitSync = () => open.get(id)?.isOnlyReading !== true;
      const ended = scheduler.began(device.disk, reply.working, mayAwaitSync);
      const { response, regions, active } = await open
        .openAndFence(id, fence, growth, () => reply.working(), request)
        .finally(() => ended(false));
      open.writers.set(id, from);
      open.get(id)?.watchDrains(() => scheduler.keepalives.working(device.disk));
      log.debug(`${from} opened and fenced component ${id}`, { mayHaveLost: response.mayHaveLost });
      const answer = open.failedSyncs.has(id) ? { ...response, hasFailedSync: true } : response;
      const marked = encodeRegions(regions);
      const second = encodeRegions(active);
      const both = new Uint8Array(marked.length + second.length);
      both.set(marked);
      both.set(second, marked.length);
      return [{ ...answer, activeAt: marked.length }, both];
    });
  }

  /** Adds the host's name to block errors, because a component does not know where it is. */
  private withHost(error: HoldfastError): HoldfastError {
    if (error.code !== 'bad-block' && error.code !== 'unsettled-block') return error;
    return new HoldfastError(error.code, `${this.self}: ${error.message}`, { cause: error });
  }

  /** Returns the component if it is open and usable. Otherwise replies `fenced`, which makes the writer reopen it, and
   * returns null. */
  private usable(id: ComponentId, reply: Pick<Reply, 'fail'>): OpenComponent | null {
    const component = this.options.open.get(id);
    if (component !== undefined && !component.isSpent) return component;
    reply.fail(new HoldfastError('fenced', `component ${id} on ${this.self} is not open`));
    return null;
  }
}

/** Returns the callback that ends a request and replies to it. */
function completion(ended: Ended, reply: Reply): Done {
  return (error) => {
    ended(error === null);
    if (error === null) reply.ok(null);
    else reply.fail(error);
  };
}
