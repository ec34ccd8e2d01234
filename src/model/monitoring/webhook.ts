// The limits of webhooks, and the selection of events, which e-mail notifications share.

import { HoldfastError } from '../errors.ts';
import { eventTypes } from '../events.ts';

/** Of each channel. */
export const maxReceivers = 16;
export const maxWebhookUrlLength = 2048;

/** A selector is an event type, a group such as `failover.*`, or `*`. */
export function selects(selector: string, type: string): boolean {
  if (selector === '*' || selector === type) return true;
  return selector.endsWith('.*') && type.startsWith(selector.slice(0, -1));
}

export function assertSelectors(selectors: readonly string[]): void {
  const types = Object.keys(eventTypes);
  const unknown = selectors.find((selector) => !types.some((type) => selects(selector, type)));
  if (unknown === undefined) return;
  const groups = [...new Set(types.map((type) => type.replace(/\..*/, '.*')))];
  throw new HoldfastError('bad-request', `There is no event type ${JSON.stringify(unknown)}`, {
    hint: `Name a type such as host.failed, or a group: ${groups.join(', ')}.`,
  });
}
