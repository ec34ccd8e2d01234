// The addresses for the IP filters of a VM that is restored or imported.

import { useState } from 'preact/hooks';
import { TextField } from '../../../components/fields.tsx';
import { itemsOf } from '../../../given.ts';
import { useCardContext } from './card-context.ts';

interface BridgedCard {
  readonly name: string;
  readonly filter?: string | null;
  /** What the card gets if the user types nothing. */
  readonly addresses?: readonly string[];
}

/** One field for each card that has an IP filter, or gets one from the project. `addresses` has what was typed into them,
 * by the name of the card. */
export function useFilterAddresses(cards: readonly BridgedCard[], projectName: string) {
  const [texts, setTexts] = useState<Readonly<Record<string, string>>>({});
  const { project } = useCardContext(projectName, undefined, { needsGroups: false });
  const filtered = cards.filter(({ filter }) => filter === 'ip' || project?.filter === 'ip');
  const typed = filtered.map(({ name }) => [name, itemsOf(texts[name] ?? '')] as const);
  const ranges = project?.addresses.length
    ? ` The project has ${project.addresses.join(', ')}.`
    : '';
  return {
    addresses: Object.fromEntries(typed.filter(([, items]) => items.length > 0)),
    fields: filtered.map(({ name, addresses = [] }) => (
      <TextField
        key={name}
        label={`IP addresses of ${name}`}
        placeholder={addresses.join(', ')}
        hint={`Its filter allows only these.${ranges}`}
        requestKey={name}
        value={texts[name] ?? ''}
        onChange={(text) => setTexts({ ...texts, [name]: text })}
      />
    )),
  };
}
