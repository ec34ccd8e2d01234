// Routes the requests of one open disk to its components: within the worker, over a lane, or relayed through the control
// thread's session if the other host has no workers or no lane can be had.
//
// All requests with one token take the path of the `component.take` that issued it. The protocol needs their order: a
// `component.clear` that a later write overtook would clear the bit of that write.

import { errorFrom, HoldfastError } from '../../../model/errors.ts';
import type { ComponentId, HostId, ObjectId } from '../../../model/ids.ts';
import type { JsonValue } from '../../../model/json.ts';
import { noPayload } from '../../../peer/frame.ts';
import type { Done, Peer } from '../../../peer/peer.ts';
import type { Clock } from '../../../ports/clock.ts';
import { promised } from '../../../ports/disk-calls.ts';
import type { Log } from '../../../ports/log.ts';
import type { FenceResponse } from '../../block/messages.ts';
import { type Calls } from '../calls.ts';
import type { ControlProcedures } from '../procedures.ts';
import type { Lanes } from './lanes.ts';

type Path = Pick<Peer, 'request' | 'send'>;

interface Pin {
  readonly token: string;
  readonly path: Path;
  /** A reopen would report a loss, until the next flush. */
  mayHaveLost: boolean;
  /** A lane is being connected. */
  isConnecting: boolean;
}

interface Addressed {
  readonly component: ComponentId;
  readonly token?: string;
}

/** The path through the control thread. */
export function relayThrough(control: Calls<ControlProcedures>, log: Log): Path {
  return {
    request(to, type, body, payload, timeoutMs, done) {
      control
        .call('relay', timeoutMs, to, type, body, payload)
        .then(([error, answer, bytes]) => done(error && errorFrom(error), answer, bytes))
        // As on any other path, an exception in one callback must not end the daemon.
        .catch((thrown: unknown) =>
          log.error(`handling the reply of ${to} to "${type}" failed: ${String(thrown)}`),
        );
    },
    send: (to, type, body, payload = noPayload) =>
      control.notify('relayOneWay', to, type, body, payload),
  };
}

export class DiskRoutes {
  readonly #object: ObjectId;
  readonly #lanes: Lanes;
  readonly #relay: Path;
  readonly #clock: Clock;
  readonly #pins = new Map<ComponentId, Pin>();

  constructor(object: ObjectId, lanes: Lanes, relay: Path, clock: Clock) {
    this.#object = object;
    this.#lanes = lanes;
    this.#relay = relay;
    this.#clock = clock;
  }

  /** The peer that the disk uses. It is connected to the hosts that the control thread is connected to. */
  peer(connected: () => readonly HostId[]): Peer {
    const { local } = this.#lanes;
    const request: Peer['request'] = (to, type, body, payload, timeoutMs, done) => {
      // Retired replicas are read without a token, by the control thread of their host.
      if (type === 'salvage.unchecked')
        this.#relay.request(to, type, body, payload, timeoutMs, done);
      else if (to === local.self) local.request(to, type, body, payload, timeoutMs, done);
      else if (type === 'component.take') this.#take(to, body, timeoutMs, done);
      else this.#request(to, type, body, payload, timeoutMs, done);
    };
    return {
      ...local,
      isConnected: (host) => connected().includes(host),
      connected: () => [...connected()],
      request,
      ask: (to, type, body, timeoutMs) =>
        promised((done) => request(to, type, body, noPayload, timeoutMs, done)),
      send: (to, type, body, payload) => {
        const path = to === local.self ? local : this.#pinOf(body)?.path;
        path?.send(to, type, body, payload);
      },
    };
  }

  #take(to: HostId, body: JsonValue, timeoutMs: number, done: Done): void {
    const { component } = body as unknown as Addressed;
    this.#choosePath(to, timeoutMs / 4, (path) =>
      path.request(to, 'component.take', body, noPayload, timeoutMs, (error, answer, payload) => {
        if (error === null) {
          const { token, mayHaveLost } = answer as unknown as FenceResponse;
          this.#pins.set(component, { token, path, mayHaveLost, isConnecting: false });
        }
        done(error, answer, payload);
      }),
    );
  }

  #choosePath(to: HostId, withinMs: number, use: (path: Path) => void): void {
    const best = () => this.#lanes.get(to, this.#object) ?? this.#relay;
    if (best() !== this.#relay || !this.#lanes.mayConnect(to)) return use(best());
    let isChosen = false;
    const choose = () => {
      if (isChosen) return;
      isChosen = true;
      timer.cancel();
      use(best());
    };
    const timer = this.#clock.after(withinMs, choose);
    void this.#lanes.connect(to, this.#object).then(choose);
  }

  #request(
    to: HostId,
    type: string,
    body: JsonValue,
    payload: Uint8Array,
    timeoutMs: number,
    done: Done,
  ): void {
    const pin = this.#pinOf(body);
    if (pin !== null && pin.path !== this.#relay) {
      return pin.path.request(to, type, body, payload, timeoutMs, done);
    }
    const isData = type === 'component.write' || type === 'component.read';
    if (pin === null || (isData && this.#hasBetterPath(to, pin))) {
      // This makes the writer reopen the component, as after the end of a session.
      const error = new HoldfastError('unreachable', `the connection to ${to} has changed`);
      return this.#clock.defer(() => done(error, null, noPayload));
    }
    pin.path.request(to, type, body, payload, timeoutMs, (error, answer, bytes) => {
      if (error === null && type === 'component.flush') pin.mayHaveLost = false;
      done(error, answer, bytes);
    });
  }

  /** Whether a relayed component should move to a lane now. If there is none, tries to connect one. */
  #hasBetterPath(to: HostId, pin: Pin): boolean {
    if (this.#lanes.get(to, this.#object) !== null) return !pin.mayHaveLost;
    if (!pin.isConnecting && this.#lanes.mayConnect(to)) {
      pin.isConnecting = true;
      void this.#lanes.connect(to, this.#object).then(() => (pin.isConnecting = false));
    }
    return false;
  }

  /** Null: the component was never opened, or the request has a token that is not its latest. */
  #pinOf(body: JsonValue): Pin | null {
    const { component, token } = body as unknown as Addressed;
    const pin = this.#pins.get(component);
    return pin !== undefined && (token === undefined || pin.token === token) ? pin : null;
  }
}
