// The second factors of local and LDAP users. Enrolment is a part of a login, so no session exists that has passed only one factor.

import { HoldfastError } from '../../model/errors.ts';
import { changedMeanwhile } from '../../model/settings/editor.ts';
import type { SettingWrite } from '../../model/settings/settings.ts';
import { type SecondFactor, signInLimits } from '../../model/settings/sign-in.ts';
import type { Totp } from '../../ports/sign-in.ts';
import type { LoginProof, UserReply } from '../../schema/access/access.ts';
import type { OwnSecondFactorReply } from '../../schema/access/sign-in.ts';
import { CodeUses, plainCode, wrongCode } from './code-uses.ts';
import { type AccessContext, assertIntact, newId } from './context.ts';
import { factorStamp, isFactorRequired, secondFactorOf } from './credentials.ts';
import { assertLocal, type Users } from './users.ts';

interface Passed {
  /** The `factorStamp` of what was checked. */
  readonly stamp: string;
  readonly recoveryCodes?: readonly string[];
}

export class SecondFactors {
  readonly #context: AccessContext;
  readonly #users: Users;
  /** The users whose code is being checked. */
  readonly #checking = new Set<string>();

  constructor(context: AccessContext, users: Users) {
    this.#context = context;
    this.#users = users;
  }

  isRequired(): boolean {
    return isFactorRequired(this.#context.settings);
  }

  /** Turning it on ends the logins of the users who have none. */
  async setRequired(required: boolean): Promise<SettingWrite> {
    assertIntact(this.#context);
    return this.#context.settings.change('secondFactorPolicy', (before) => {
      const id = required && !before?.required ? newId(this.#context) : (before?.id ?? '');
      return { id, required };
    });
  }

  describe(user: string): OwnSecondFactorReply {
    const factor = secondFactorOf(this.#context.settings, user);
    return {
      local: !this.#users.byId(user)?.identity,
      ...(this.#users.byId(user)?.ldapId !== undefined && { ldap: true }),
      enrolled: factor !== null,
      required: this.isRequired(),
      recoveryCodesLeft: factor ? new CodeUses(this.#context, user, factor).recoveryCodesLeft() : 0,
    };
  }

  /** Nothing is stored until a login confirms the secret. */
  propose(account: string): ReturnType<Totp['create']> {
    assertIntact(this.#context);
    return this.#context.totp.create(account);
  }

  /** For a user who has given the right password. */
  async pass(user: string, proof: LoginProof): Promise<Passed> {
    const { settings } = this.#context;
    if (secondFactorOf(settings, user) === null && proof.enrol === undefined) {
      if (!this.isRequired()) return { stamp: factorStamp(settings, user) };
      throw new HoldfastError(
        'enrolment-required',
        'This cluster requires a second factor, and you have none',
      );
    }
    if (this.#checking.has(user)) {
      throw new HoldfastError('rate-limited', 'Another code of this user is being checked');
    }
    this.#checking.add(user);
    return this.#check(user, proof).finally(() => this.#checking.delete(user));
  }

  /** Ends the user's logins. */
  async reset(nameOrId: string): Promise<UserReply & SettingWrite> {
    assertIntact(this.#context);
    const user = this.#users.find(nameOrId);
    if (user.identity) assertLocal(user, 'second factor');
    const none: SecondFactor = {
      id: newId(this.#context),
      secret: null,
      step: 0,
      recoveryDigests: [],
    };
    const written = await this.#context.settings.change('secondFactor', () => none, user.id);
    return { ...this.#users.info(user), ...written };
  }

  async #check(user: string, { code, enrol }: LoginProof): Promise<Passed> {
    const { settings } = this.#context;
    const stamp = factorStamp(settings, user);
    const present = secondFactorOf(settings, user);
    const credential = this.#users.credentialOf(user);
    // First, so that a typing error in the new code does not cost a recovery code.
    const next = enrol && (await this.#confirmed(enrol));
    if (present !== null) {
      if (code === undefined)
        throw new HoldfastError('code-required', 'This login needs a code of your second factor');
      await new CodeUses(this.#context, user, present).spend(code);
    }
    const ifUnchanged = <Value>(value: Value): Value => {
      if (this.#users.credentialOf(user) === credential) return value;
      throw changedMeanwhile('The password or the second factor');
    };
    if (next === undefined) return ifUnchanged({ stamp });
    await settings.change('secondFactor', () => ifUnchanged(next.factor), user);
    return { stamp: next.factor.id, recoveryCodes: next.recoveryCodes };
  }

  async #confirmed({
    secret,
    code,
  }: NonNullable<LoginProof['enrol']>): Promise<{ factor: SecondFactor; recoveryCodes: string[] }> {
    const { totp, clock, secrets } = this.#context;
    assertIntact(this.#context);
    const step = await totp.stepOf(secret, plainCode(code), clock.wallTime());
    if (step === null) throw wrongCode(this.#context);
    const recoveryCodes: string[] = [];
    while (recoveryCodes.length < signInLimits.recoveryCodes) {
      const eightyBits = (await totp.create('')).secret.slice(0, 16);
      recoveryCodes.push(eightyBits.toLowerCase().replace(/.{4}(?!$)/g, '$&-'));
    }
    const recoveryDigests = recoveryCodes.map((one) => secrets.digest(plainCode(one)));
    return { factor: { id: newId(this.#context), secret, step, recoveryDigests }, recoveryCodes };
  }
}
