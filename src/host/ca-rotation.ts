// Takes the hosts through the phases of a rotation of the CA. A thief with the old key can pose as any host, so a session
// proves nothing here: only statements count, which are signed with a key that the new CA has certified.
// See docs/internals/protocols/ca-rotation.md.

import { type CaPhase, caPhases, isBefore } from '../model/ca-rotation.ts';
import { asHoldfastError, HoldfastError, isError } from '../model/errors.ts';
import { advise, option } from '../model/facts/action.ts';
import type { HostId } from '../model/ids.ts';
import { AnyNetwork } from '../peer/any-network.ts';
import { pause } from '../ports/clock.ts';
import type { Job } from '../ports/jobs.ts';
import type { CaRotationReply } from '../schema/cluster/certificate.ts';
import { requireMember } from './members.ts';
import type { MemberMessages } from './messages.ts';
import type { Base } from './modules.ts';
import type { CaRotationStore } from './options.ts';

const surveyTimeoutMs = 2000;
const stepTimeoutMs = 15_000;
const retryMs = 250;
/** A host that drops the old CA reconnects to the others. They do that one after the other. */
const reconnectMs = 1000;
const catchUpEveryMs = 5000;

interface Report {
  readonly name: HostId;
  readonly state: CaRotationReply['hosts'][number]['state'];
  readonly isSigner?: boolean;
}

export interface CaRotationParts {
  /** This host's CA or phase may have changed. */
  changed(): Promise<void>;
  presentsOtherCa(host: HostId): boolean;
  /** Runs the switch to the new CA as a task. Unless it is forced, other operations on the cluster can refuse it. */
  switching<Result>(isForced: boolean, work: () => Promise<Result>): Promise<Result>;
  /** What must wait until no host accepts the old CA. It may be repeated. */
  afterwards(): Promise<void>;
}

export class CaRotation {
  readonly #base: Base;
  readonly #store: CaRotationStore;
  readonly #parts: CaRotationParts;
  readonly #network: AnyNetwork<MemberMessages>;
  /** Until then a running `finish` will give this host its turn to drop the old CA. */
  #turnByMs = Number.NEGATIVE_INFINITY;
  readonly #asking: Job;
  #isCatchingUp = false;

  constructor(base: Base, store: CaRotationStore, parts: CaRotationParts) {
    this.#base = base;
    this.#store = store;
    this.#parts = parts;
    this.#network = new AnyNetwork(base.networks.peers);
    this.#network.serve('cluster.caPhase', async ({ nonce, order }, { from }) => {
      const phase = order && store.verify(from, order, '')?.phase;
      if (phase) await this.#enter(store.target.fingerprint, phase);
      return store.statement(nonce);
    });
    for (const peer of base.networks.peers)
      peer.onSession((host, up) => void (up && this.#catchUp(host)));
    this.#asking = base.jobs.start('ca-rotation', {
      intervalMs: catchUpEveryMs,
      isWanted: () => store.target.phase === 'switched',
      run: () => Promise.all(base.options.members.list().map(({ name }) => this.#catchUp(name))),
    });
  }

  async status(): Promise<CaRotationReply> {
    return this.#reply(await this.#survey());
  }

  async start(): Promise<CaRotationReply> {
    await this.#change(() => this.#store.start());
    return this.status();
  }

  request(): Promise<string> {
    return this.#store.request();
  }

  sign(host: string, request: string): Promise<string> {
    return this.#store.sign(requireMember(this.#base.options.members, host), request);
  }

  async accept(signed: string, fingerprint: string): Promise<CaRotationReply> {
    await this.#change(() => this.#store.accept(signed, fingerprint));
    return this.status();
  }

  async cancel(): Promise<CaRotationReply> {
    await this.#change(() => this.#store.cancel());
    return this.status();
  }

  /** `without`: hosts that need not confirm. */
  async finish(without: readonly string[], force: boolean): Promise<CaRotationReply> {
    const excused = without.map((name) => requireMember(this.#base.options.members, name));
    const { fingerprint, isFirst } = this.#store.target;
    if (isFirst) {
      throw new HoldfastError('conflict', `${this.#self} takes part in no rotation of the CA`, {
        hint: 'Begin one with `holdfast cluster rotate-ca start`.',
      });
    }
    const reports = await this.#survey();
    const missing = reports.filter((report) => !hasConfirmed(report));
    assertExcused(missing, excused);
    if (!force) this.#assertHarmless(reports, missing);
    const others = reports.filter((it) => hasConfirmed(it) && it.name !== this.#self);
    // A switch that has stopped halfway must be completed, whatever has begun since.
    const isForced = force || this.#store.target.phase !== 'prepared';
    return this.#parts.switching(isForced, () => this.#switch(fingerprint, others, excused));
  }

  async #switch(
    fingerprint: string,
    others: readonly Report[],
    excused: readonly HostId[],
  ): Promise<CaRotationReply> {
    for (const phase of ['switched', 'done'] as const) {
      await this.#enter(fingerprint, phase);
      for (const { name, state } of others) {
        if (phase === 'done' && state !== 'done') await pause(this.#base.clock, reconnectMs);
        await this.#order(name, phase).catch((error: unknown) => {
          if (!excused.includes(name)) throw error;
        });
      }
    }
    await pause(this.#base.clock, reconnectMs);
    const remaining = await this.#complete();
    return { ...(await this.status()), ...(remaining !== null && { remaining }) };
  }

  /** Returns what was left undone, and why. */
  async #complete(): Promise<string | null> {
    try {
      const behind = (await this.#survey()).filter(
        ({ name, state }) => state !== 'done' && this.#network.reaches(name),
      );
      if (behind.length > 0) return `${namesOf(behind)} may still accept another CA`;
      await this.#parts.afterwards();
      return null;
    } catch (error) {
      return asHoldfastError(error).message;
    }
  }

  /** A host that has missed the order `done` is accepted by both sides, and would connect the old key to the others. */
  async #catchUp(host: HostId): Promise<void> {
    const { clock, log } = this.#base;
    const { fingerprint, phase } = this.#store.target;
    if (phase !== 'switched' || host === this.#self || clock.now() < this.#turnByMs) return;
    const report = await this.#ask(host, false).catch(() => null);
    if (report?.state !== 'done' || this.#store.target.phase === 'done') return;
    if (this.#isCatchingUp) return;
    this.#isCatchingUp = true;
    try {
      await this.#enter(fingerprint, 'done');
      await pause(clock, reconnectMs);
      const remaining = this.#asking.isStopped ? null : await this.#complete();
      if (remaining !== null) log.warn(`the rotation of the CA is not complete: ${remaining}`);
    } catch (error) {
      log.warn(`cannot finish the rotation of the CA: ${String(error)}`);
    } finally {
      this.#isCatchingUp = false;
    }
  }

  get #self(): HostId {
    return this.#base.options.name;
  }

  #reply(reports: readonly Report[]): CaRotationReply {
    const { fingerprint, phase } = this.#store.target;
    const signer = reports.find(({ isSigner }) => isSigner)?.name ?? null;
    return {
      host: this.#self,
      fingerprint: this.#store.fingerprint,
      next: phase === 'done' ? null : { fingerprint, signer },
      hosts: reports.map(({ name, state }) => ({ name, state })),
    };
  }

  #survey(): Promise<Report[]> {
    const reports = this.#base.options.members.list().map(async ({ name }): Promise<Report> => {
      const silent = () => (this.#parts.presentsOtherCa(name) ? 'other-ca' : 'unknown');
      if (name !== this.#self)
        return this.#ask(name, false).catch(() => ({ name, state: silent() }));
      const { phase, isSigner } = this.#store.target;
      return { name, state: phase, isSigner };
    });
    return Promise.all(reports);
  }

  /** `isOrder`: the host is to enter the phase of this one. */
  async #ask(name: HostId, isOrder: boolean): Promise<Report> {
    const nonce = this.#base.ports.random.id();
    const request = { nonce, order: isOrder ? this.#store.statement('') : null };
    const timeoutMs = isOrder ? stepTimeoutMs : surveyTimeoutMs;
    const statement = await this.#network.ask(name, 'cluster.caPhase', request, timeoutMs);
    const said = this.#store.verify(name, statement, nonce);
    return { name, state: said?.phase ?? 'unconfirmed', isSigner: said?.isSigner ?? false };
  }

  /** The step may close the session that carries its reply. */
  async #order(name: HostId, phase: CaPhase): Promise<void> {
    const { clock } = this.#base;
    const deadline = clock.now() + stepTimeoutMs;
    for (;;) {
      try {
        const report = await this.#ask(name, true);
        if (hasConfirmed(report) && !isBefore(report.state, phase)) return;
        throw new HoldfastError('conflict', 'it has not accepted the new CA');
      } catch (cause) {
        const isLost = isError(cause, 'unreachable') || isError(cause, 'outcome-unknown');
        if (!isLost || clock.now() >= deadline) throw unfinished(name, cause);
      }
      await pause(clock, retryMs);
    }
  }

  #assertHarmless(reports: readonly Report[], missing: readonly Report[]): void {
    const refusal = (text: string, remedy: string) =>
      new HoldfastError('conflict', text, {
        hint: advise`${remedy}, or give ${option('force', '--force')}.`,
      });
    const running = missing.filter(({ name }) => this.#network.reaches(name));
    if (running.length > 0) {
      const text = `The rotation would cut off ${namesOf(running)} while connected, and stop the guests there`;
      throw refusal(text, 'Enrol each host that runs');
    }
    if (this.#store.target.phase !== 'prepared') return;
    if (!reports.some(({ isSigner, state }) => isSigner || state === 'done')) {
      const text = 'No host that answers has the key of the new CA';
      throw refusal(text, 'Bring back the host that has started the rotation');
    }
  }

  #enter(fingerprint: string, phase: CaPhase): Promise<void> {
    const { clock, options } = this.#base;
    if (phase === 'switched' && this.#store.target.phase === 'prepared')
      this.#turnByMs = clock.now() + stepTimeoutMs + options.members.list().length * reconnectMs;
    return this.#change(() => this.#store.advance(fingerprint, phase));
  }

  /** A step that fails may have changed something, too. */
  async #change(step: () => Promise<void>): Promise<void> {
    const before = this.#store.fingerprint;
    try {
      await step();
    } finally {
      const { fingerprint } = this.#store;
      if (fingerprint !== before) {
        const text = `${this.#self} accepts only the new CA`;
        this.#base.emit('host.caRotated', text, undefined, { fingerprint });
      }
      this.#asking.wake();
      await this.#parts.changed();
    }
  }
}

function hasConfirmed(report: Report): report is Report & { readonly state: CaPhase } {
  return caPhases.some((phase) => phase === report.state);
}

const namesOf = (reports: readonly Report[]): string => reports.map(({ name }) => name).join(', ');

function assertExcused(missing: readonly Report[], excused: readonly HostId[]): void {
  const needed = missing.filter(({ name }) => !excused.includes(name));
  if (needed.length === 0) return;
  const isUp = ({ state }: Report): boolean => state === 'unconfirmed';
  const why = needed.map((it) => `${it.name} ${isUp(it) ? 'is not enrolled' : 'does not answer'}`);
  const silent = missing.filter((it) => !isUp(it)).map(({ name }) => name);
  const hints = [
    needed.some(isUp) &&
      `Enrol ${namesOf(needed.filter(isUp))}, as \`holdfast cluster rotate-ca --help\` shows.`,
    !needed.every(isUp) &&
      `Bring back the hosts that do not answer, or leave them out with --without ${silent.join(',')}.`,
  ];
  const text = `The new CA is not confirmed by ${namesOf(needed)}: ${why.join(', ')}`;
  throw new HoldfastError('conflict', text, { hint: hints.filter(Boolean).join(' ') });
}

function unfinished(host: HostId, cause: unknown): HoldfastError {
  const { code, message } = asHoldfastError(cause);
  return new HoldfastError(code, `The rotation has stopped at ${host}: ${message}`, {
    cause,
    hint: 'Correct that, and run `holdfast cluster rotate-ca finish` again.',
  });
}
