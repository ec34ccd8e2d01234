import { beforeEach, describe, expect, it } from 'vitest';
import { ballot, h1, h2, namespace, vm } from '../../../test/support/records.ts';
import { type Epoch, epoch, type HostId } from '../../model/ids.ts';
import { Guests, type SeenGuest } from './guests.ts';
import { Ledger } from './ledger.ts';

class Stage {
  readonly said: string[] = [];
  readonly #ledger = new Ledger();
  readonly guests = new Guests({
    ledger: this.#ledger,
    report: (name, text) => this.said.push(`${name}: ${text}`),
  });
  #revision = 0;

  locked(holder: HostId | null, at: Epoch): this {
    this.#revision += 1;
    const record = namespace(this.#revision, { lock: { holder, epoch: at } });
    this.#ledger.committed(ballot(this.#revision), record);
    return this;
  }

  /** A guest that begins to run on this host. */
  starts(host: HostId, at: Epoch) {
    const guest = {
      vm,
      name: 'web',
      epoch: at,
      hasRead: false,
      doesNothing: false,
      missedDisks: () => [],
      state: 'running' as SeenGuest['state'],
      becomes: (state: SeenGuest['state']) => {
        guest.state = state;
        this.guests.changed(host, guest);
      },
    };
    guest.becomes('running');
    return guest;
  }
}

let stage: Stage;
/** Runs on h1, which has the lock of epoch 1. */
let first: ReturnType<Stage['starts']>;

beforeEach(() => {
  stage = new Stage().locked(h1, epoch(1));
  first = stage.starts(h1, epoch(1));
});

describe('single-instance', () => {
  it('is content when the first stands or has ended before the second runs', () => {
    first.becomes('paused');
    stage.locked(h2, epoch(2)).starts(h2, epoch(2));
    expect(stage.guests.runningOn(vm)).toEqual([h2]);
    first.becomes('exited');
    expect(stage.said).toEqual([]);
    expect(stage.guests.aliveAt(vm, epoch(1))).toBe(null);
    expect(stage.guests.aliveAt(vm, epoch(2))).toBe(h2);
  });

  it('tells of two that run, also where one comes back from a pause', () => {
    stage.locked(h2, epoch(2)).starts(h2, epoch(2));
    expect(stage.said).toEqual(['single-instance: web runs on h2 (epoch 2) and on h1 (epoch 1)']);
    first.becomes('paused');
    first.becomes('running');
    expect(stage.said).toHaveLength(2);
  });

  it('remembers of which epoch a guest has read, also after its end', () => {
    expect(stage.guests.readEpoch(vm)).toBe(0);
    first.hasRead = true;
    first.becomes('exited');
    expect(stage.guests.readEpoch(vm)).toBe(1);
  });
});

describe('started-with-lock', () => {
  it('looks at the lock once, when the guest begins', () => {
    stage.locked(h2, epoch(2));
    first.becomes('paused');
    expect(stage.said).toEqual([]);
  });

  it('tells of a guest without record, without lock, on another host, or of another epoch', () => {
    for (const other of [
      new Stage(),
      new Stage().locked(null, epoch(1)),
      new Stage().locked(h2, epoch(1)),
      new Stage().locked(h1, epoch(2)),
    ]) {
      other.starts(h1, epoch(1));
      expect(other.said).toHaveLength(1);
      expect(other.said[0]).toContain('started-with-lock: web was started on h1 at epoch 1');
    }
  });
});

describe('stopped-before-next-lock', () => {
  it('is content with a guest that stands, or has the newest lock', () => {
    stage.guests.lockCommitted(vm, epoch(1));
    first.state = 'paused';
    stage.guests.lockCommitted(vm, epoch(2));
    expect(stage.said).toEqual([]);
  });

  it('tells of a guest that runs while a newer lock is committed', () => {
    stage.guests.lockCommitted(vm, epoch(2));
    expect(stage.said).toHaveLength(1);
    expect(stage.said[0]).toContain('still runs on h1 (epoch 1), and its lock has epoch 2');
  });
});

describe('ends-only-hung', () => {
  it('tells of one that is ended while it works', () => {
    stage.guests.takenForHung(vm, epoch(2));
    first.doesNothing = true;
    stage.guests.takenForHung(vm, epoch(1));
    expect(stage.said).toEqual([]);
    first.doesNothing = false;
    stage.guests.takenForHung(vm, epoch(1));
    expect(stage.said).toEqual([
      'ends-only-hung: web was killed on h1 (epoch 1) although it was working',
    ]);
  });
});
