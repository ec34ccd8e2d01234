// The bridged network cards, the start order and the service checks in a backup's definition, which is untrusted.

import type { JsonValue } from '../json.ts';
import { restartPriorities } from '../vm/vm.ts';

interface SavedCard {
  readonly name: string;
  readonly filter: string | null;
  readonly addresses: readonly string[];
}

const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);
const fieldsOf = (value: unknown): Record<string, unknown> => Object(value);
const isText = (value: unknown): value is string => typeof value === 'string';

/** It leaves out what is malformed. A restore reports that. */
export function savedCards(definition: JsonValue): SavedCard[] {
  return listOf(fieldsOf(definition)['nics']).flatMap((nic) => {
    const { name, bridge, filter, addresses } = fieldsOf(nic);
    if (!isText(name) || !isText(bridge)) return [];
    return {
      name,
      filter: isText(filter) ? filter : null,
      addresses: listOf(addresses).filter(isText),
    };
  });
}

/** It leaves out what is malformed. */
export function savedRules(definition: JsonValue) {
  const { after, checks, priority: saved } = fieldsOf(definition);
  const priority = restartPriorities.find((one) => one === saved) ?? 'medium';
  return { after: listOf(after).filter(isText), checks: listOf(checks).filter(isText), priority };
}
