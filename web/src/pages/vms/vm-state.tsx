// A VM's state and its safety, each in the word that the CLI uses too.

import { Fragment } from 'preact';
import { capitalised } from '../../../../src/model/text/state-words.ts';
import { safetyWord, stateWord, type VmWord } from '../../../../src/model/vm/vm-words.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import type { Word } from '../../components/badge.tsx';

export const asWord = ([text, tone]: VmWord): Word => [capitalised(text), tone];
export const stateOf = (vm: VmReply): Word => asWord(stateWord(vm));
export const safetyOf = (vm: VmReply): Word => asWord(safetyWord(vm));

export function Tags({ vm }: { vm: VmReply }) {
  return (vm.spec.tags ?? []).map((tag) => (
    <Fragment key={tag}>
      {' '}
      <span class="tag">{tag}</span>
    </Fragment>
  ));
}
