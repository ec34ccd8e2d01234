// What a user must show beside the password.

import type { ClusterSettings } from '../../model/settings/settings.ts';
import type { SecondFactor } from '../../model/settings/sign-in.ts';

export function secondFactorOf(settings: ClusterSettings, user: string): SecondFactor | null {
  const factor = settings.get('secondFactor', user);
  return factor?.secret ? factor : null;
}

export function isFactorRequired(settings: ClusterSettings): boolean {
  return settings.get('secondFactorPolicy')?.required ?? false;
}

/** Changes with each enrolment and reset, and for a user without a second factor when one becomes required. It is empty
 * until then. */
export function factorStamp(settings: ClusterSettings, user: string): string {
  const factor = settings.get('secondFactor', user);
  if (factor?.secret) return factor.id;
  return (factor?.id ?? '') + (settings.get('secondFactorPolicy')?.id ?? '');
}
