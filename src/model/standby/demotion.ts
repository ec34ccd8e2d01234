// The part of a standby's mark that keeps a demotion and a promotion of one VM from overtaking each other.

import { HoldfastError } from '../errors.ts';
import { action, advise } from '../facts/action.ts';
import type { Standby, StandbyMark } from '../vm/standby-mark.ts';

export type Demotion = Pick<Standby, 'demotion' | 'demoting'>;

export function assertSameDemotion(
  { name, standby }: StandbyMark & { readonly name: string },
  seen: Demotion,
): void {
  if (standby && standby.demotion === seen.demotion && standby.demoting === seen.demoting) return;
  const text = `Another command has promoted or demoted VM ${name} meanwhile`;
  throw new HoldfastError('conflict', text, { hint: advise`${action('GET /v1/tasks')} shows it.` });
}
