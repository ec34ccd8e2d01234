// Accepts each code of a second factor once, and limits wrong ones, on all hosts together. A host publishes its use of a
// code before it looks for the uses of others. See docs/internals/protocols/sign-in.md.

import { utcText } from '../../model/calendar/local-time.ts';
import { HoldfastError } from '../../model/errors.ts';
import { type CodeUse, type SecondFactor, signInLimits } from '../../model/settings/sign-in.ts';
import type { AccessContext } from './context.ts';

const hourMs = 3_600_000;

/** Apps and printouts group the characters. */
export const plainCode = (code: string): string => code.replace(/[\s-]/g, '').toUpperCase();

/** It does not say by how much a clock is off: that would tell a guesser a code of the future. */
export function wrongCode({ self, clock }: AccessContext): HoldfastError {
  return new HoldfastError('unauthenticated', 'The code is wrong or has expired', {
    hint: `Your device's clock must be within 30 seconds of that of ${self}, which shows ${utcText(clock.wallTime())}.`,
  });
}

/** The uses of one user's second factor. A host must not spend two codes of a user at the same time. */
export class CodeUses {
  readonly #context: AccessContext;
  readonly #factor: SecondFactor;
  readonly #key: string;

  constructor(context: AccessContext, user: string, factor: SecondFactor) {
    this.#context = context;
    this.#factor = factor;
    this.#key = `${user} ${context.self}`;
  }

  recoveryCodesLeft(): number {
    const used = new Set(this.#all().flatMap(({ recovery }) => recovery));
    return this.#factor.recoveryDigests.length - used.size;
  }

  async spend(code: string): Promise<void> {
    const { secrets, totp, clock } = this.#context;
    const { secret, recoveryDigests } = this.#factor;
    // A recovery code cannot be guessed, so it also works while somebody else uses up the attempts.
    const index = recoveryDigests.indexOf(secrets.digest(plainCode(code)));
    if (index >= 0) {
      const recovery = [...this.#own().recovery, index];
      return this.#claim({ recovery }, (use) => use.recovery.includes(index));
    }
    const now = Math.round(clock.wallTime());
    const recent = (use: CodeUse): number[] =>
      use.failedAt.filter((at) => Math.abs(now - at) < hourMs);
    if (this.#all().flatMap(recent).length >= signInLimits.wrongCodesPerHour) {
      throw new HoldfastError('rate-limited', 'There were too many wrong codes for this user', {
        hint: 'Use a recovery code, or wait an hour. If they were not yours, change your password.',
      });
    }
    const step = secret === null ? null : await totp.stepOf(secret, plainCode(code), now);
    if (step !== null) return this.#claim({ step }, (use) => use.step >= step);
    await this.#save({ failedAt: [...recent(this.#own()), now] });
    throw wrongCode(this.#context);
  }

  async #save(change: Partial<CodeUse>): Promise<void> {
    await this.#context.settings.set('codeUse', { ...this.#own(), ...change }, this.#key);
  }

  async #claim(change: Partial<CodeUse>, hasUsed: (use: CodeUse) => boolean): Promise<void> {
    if (!this.#all().some(hasUsed)) {
      await this.#save(change);
      if (!this.#others().some(hasUsed)) return;
    }
    throw new HoldfastError('unauthenticated', 'This code was already used', {
      hint: 'Use the next one.',
    });
  }

  #all(): CodeUse[] {
    return [this.#own(), ...this.#others()];
  }

  #own(): CodeUse {
    const { id, step } = this.#factor;
    const use = this.#context.settings.get('codeUse', this.#key);
    return use?.factor === id ? use : { factor: id, step, recovery: [], failedAt: [] };
  }

  #others(): CodeUse[] {
    return [...this.#context.settings.all('codeUse')].flatMap(([key, use]) =>
      key !== this.#key && use.factor === this.#factor.id ? [use] : [],
    );
  }
}
