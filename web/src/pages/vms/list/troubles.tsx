// How many VMs are in each state that needs attention, the gravest first. A click shows only those.

import { useMemo } from 'preact/hooks';
import { tones } from '../../../../../src/model/vm/vm-words.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { Badge, type Tone, type Word } from '../../../components/badge.tsx';
import { safetyOf, stateOf } from '../vm-state.tsx';

export const gravityOf = ([, tone]: Word): number => tones.indexOf(tone);
const isAmiss = (word: Word): boolean => gravityOf(word) >= tones.indexOf('warning');

/** Each VM counts once: under its state if that is amiss, and else under its safety. */
const troubleOf = (vm: VmReply): Word | undefined => [stateOf(vm), safetyOf(vm)].find(isAmiss);

export const hasWord = (vm: VmReply, word: string): boolean => troubleOf(vm)?.[0] === word;

export function Troubles(props: {
  vms: readonly VmReply[];
  chosen: string | null;
  onChoose: (word: string | null) => void;
}) {
  const { vms, chosen, onChoose } = props;
  const counts = useMemo(() => {
    // The chosen word stays when its last VM has recovered, so that it can be turned off.
    const all = new Map<string, [Tone, number]>(chosen === null ? [] : [[chosen, ['neutral', 0]]]);
    for (const [text, tone] of vms.map(troubleOf).filter((word) => word !== undefined))
      all.set(text, [tone, (all.get(text)?.[1] ?? 0) + 1]);
    const rank = (tone: Tone) => tones.indexOf(tone);
    return [...all].sort(([a, [x]], [b, [y]]) => rank(y) - rank(x) || a.localeCompare(b));
  }, [vms, chosen]);
  return counts.map(([text, [tone, count]]) => (
    <button
      key={text}
      type="button"
      class="vm-trouble"
      aria-pressed={text === chosen}
      title="Show only these VMs"
      onClick={() => onChoose(text === chosen ? null : text)}
    >
      <Badge tone={tone}>
        {text}: {count}
      </Badge>
    </button>
  ));
}
