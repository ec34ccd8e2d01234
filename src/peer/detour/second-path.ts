// The transport of storage traffic: the storage network, with the HA network as a second path to each host. It also
// finds out whether this host alone has lost its storage link.

import type { HostId } from '../../model/ids.ts';
import type { Detours } from '../../model/link-health.ts';
import { atTick, type Timer } from '../../ports/clock.ts';
import type { Transport, TransportEvents } from '../../ports/transport.ts';
import type { Peer } from '../api.ts';
import type { Environment } from '../environment.ts';
import { type TypedPeer, typedPeer } from '../typed-peer.ts';
import { aliveMarker, type DetourMessages } from './messages.ts';
import { Route, type RouteContext } from './route.ts';

/** When a switch fails, its hosts do not all notice at the same moment. */
const aloneAfterMs = 2000;
/** When it returns, neither do its ports. So if the others were cut off too, this host gets so long to follow them. */
const stragglerMs = 60_000;

export interface SecondPathOptions extends Pick<Environment, 'clock' | 'random'> {
  readonly direct: Transport;
  readonly ha: Peer;
  /** Whether this host may open detours. It accepts them in any case, and ends none early. */
  readonly isOn: () => boolean;
  readonly heartbeatIntervalMs: () => number;
  /** Whether that host or this one is a witness. Absent: there is none. */
  readonly isFar?: (host: HostId) => boolean;
  /** The first detour has begun, or with no hosts the last one has ended. */
  readonly onChange: (hosts: readonly HostId[]) => void;
}

export class SecondPath implements Transport {
  readonly #options: SecondPathOptions;
  readonly #ha: TypedPeer<DetourMessages>;
  readonly #routes = new Map<HostId, Route>();
  /** Null before the start and after the stop. */
  #context: RouteContext | null = null;
  #timer: Timer | null = null;
  #polls = 0;
  #hasDetours = false;
  /** Since when no direct path has worked. */
  #lostSinceMs: number | null = null;

  constructor(options: SecondPathOptions) {
    this.#options = options;
    this.#ha = typedPeer<DetourMessages>(options.ha);
    this.#listen();
  }

  start(events: TransportEvents): void {
    const { direct, clock, random, isFar = () => false } = this.#options;
    this.#context = { direct, ha: this.#ha, clock, random, events, isFar };
    direct.start({
      up: (host) => this.#route(host)?.directUp(),
      down: (host, end) => this.#route(host)?.directDown(end),
      frame: (host, frame) => this.#route(host)?.directFrame(frame),
    });
    this.wake();
  }

  /** Call this when `isOn` may have changed. */
  wake(): void {
    if (this.#timer !== null || this.#context === null) return;
    const { clock, isOn, heartbeatIntervalMs } = this.#options;
    const isBusy = this.#hasDetours || [...this.#routes.values()].some((it) => it.isDetoured);
    if (isBusy || isOn())
      this.#timer = atTick(clock, heartbeatIntervalMs() / 2, () => this.#poll());
  }

  setPeers(...peers: Parameters<Transport['setPeers']>): void {
    this.#options.direct.setPeers(...peers);
  }

  admit(isAdmitted: (host: HostId, level: number) => boolean): void {
    this.#options.direct.admit(isAdmitted);
  }

  setOffline(isOffline: boolean): void {
    this.#options.direct.setOffline(isOffline);
  }

  reset(host: HostId): void {
    this.#routes.get(host)?.abort('silent');
  }

  send(to: HostId, chunks: readonly Uint8Array[], sent?: () => void): boolean {
    return this.#routes.get(to)?.send(chunks, sent) ?? false;
  }

  isDetoured(host: HostId): boolean {
    return this.#routes.get(host)?.isDetoured === true;
  }

  /** Null: there are none. */
  detours(): Detours | null {
    if (!this.#hasDetours) return null;
    const nowMs = this.#options.clock.now();
    const routes = this.#reported(nowMs);
    const lostMs = nowMs - (this.#lostSinceMs ?? nowMs);
    const isBetterOff = ({ othersDirectForMs }: Route): boolean =>
      othersDirectForMs !== null && othersDirectForMs >= Math.min(lostMs, stragglerMs);
    return {
      hosts: hostsOf(routes),
      blackHoles: hostsOf(routes.filter((route) => route.isBlackHole)),
      hasLostLink: lostMs >= aloneAfterMs && routes.some(isBetterOff),
    };
  }

  stop(): Promise<void> {
    for (const route of this.#routes.values()) {
      if (!route.isDetoured) continue;
      this.#ha.send(route.host, 'detour.refuse', null);
      route.abort('silent');
    }
    this.#context = null;
    this.#routes.clear();
    this.#timer?.cancel();
    return this.#options.direct.stop();
  }

  #listen(): void {
    const { direct, heartbeatIntervalMs, isFar } = this.#options;
    const ha = this.#ha;
    ha.onSession((host, isUp, end) => {
      const route = this.#route(host);
      if (!isUp) route?.haDown(end ?? 'silent');
    });
    ha.on('detour.ask', (from) => {
      if (this.#context === null) return;
      direct.send(from, [aliveMarker]);
      ha.send(from, 'detour.here', null);
    });
    // On a long line, a marker behind one lost packet is later by more than a round trip.
    ha.on('detour.here', (from) =>
      this.#route(from)?.answered(heartbeatIntervalMs() / (isFar?.(from) === true ? 1 : 5)),
    );
    ha.on('detour.open', (from, { id }) => {
      if (this.#context === null) return ha.send(from, 'detour.refuse', null);
      this.#route(from)?.opened(id);
      this.wake();
    });
    ha.on('detour.accept', (from, { id }) => {
      this.#route(from)?.accepted(id);
      this.wake();
    });
    ha.on('detour.refuse', (from) => this.reset(from));
    ha.on('detour.frame', (from, _body, frame) => this.#route(from)?.tunnelled(frame));
    ha.on('detour.piece', (from, piece, bytes) => this.#route(from)?.piece(piece, bytes));
    ha.on('detour.ack', (from, pieces) => this.#route(from)?.acknowledged(pieces));
    ha.on('detour.leave', (from) => this.#route(from)?.left());
    ha.on('detour.direct', (from, forMs) => {
      const route = this.#route(from);
      if (route !== null) route.othersDirectForMs = forMs;
    });
  }

  #poll(): void {
    const { clock, isOn, onChange } = this.#options;
    const mayOpen = isOn();
    this.#timer = null;
    this.#polls += 1;
    const isBeat = this.#polls % 2 === 0;
    for (const route of this.#routes.values()) route.poll(mayOpen, isBeat);
    const nowMs = clock.now();
    const reported = this.#reported(nowMs);
    if (reported.length > 0) this.#compareLinks(reported, nowMs, isBeat);
    else this.#lostSinceMs = null;
    if (this.#hasDetours !== reported.length > 0) {
      this.#hasDetours = !this.#hasDetours;
      onChange(hostsOf(reported));
    }
    this.wake();
  }

  #compareLinks(detoured: readonly Route[], nowMs: number, mayTell: boolean): void {
    const times = [...this.#routes.values()].flatMap((route) => route.directForMs(nowMs) ?? []);
    const hasLink = times.length > 0 || detoured.some((route) => route.isHealing);
    this.#lostSinceMs = hasLink ? null : (this.#lostSinceMs ?? nowMs);
    const forMs = times.length === 0 ? null : Math.round(Math.max(...times));
    if (mayTell) this.#ha.sendAll(hostsOf(detoured), 'detour.direct', forMs);
  }

  #reported(nowMs: number): Route[] {
    return [...this.#routes.values()].filter((route) => route.isReported(nowMs));
  }

  #route(host: HostId): Route | null {
    let route = this.#routes.get(host);
    if (route === undefined && this.#context !== null) {
      route = new Route(host, this.#context);
      this.#routes.set(host, route);
    }
    return route ?? null;
  }
}

function hostsOf(routes: readonly Route[]): HostId[] {
  return routes.map(({ host }) => host).sort();
}
