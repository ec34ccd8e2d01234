// The fields that choose what to rehearse: a failure, perhaps a second one, and the time between them.

import { formatDuration } from '../../../../src/model/quantities.ts';
import type { ClusterModel } from '../../../../src/schema/cluster/model.ts';
import { pairableCases } from '../../../../src/simulator/rehearsal/cases.ts';
import { defaultGapMs } from '../../../../src/simulator/rehearsal/pairs.ts';
import {
  type Bound,
  binder,
  type Option,
  SelectField,
  TextField,
} from '../../components/fields.tsx';

export interface CaseChoice {
  /** A case, `pairs`, or empty for each failure alone. */
  readonly first: string;
  /** Empty: there is none. */
  readonly second: string;
  readonly gap: string;
}

export function choiceOf(first: string): CaseChoice {
  return { first, second: '', gap: formatDuration(defaultGapMs) };
}

const takesSecond = (first: string): boolean => !['', 'pairs', 'reboot'].includes(first);

const hasGap = ({ first, second }: CaseChoice): boolean =>
  first === 'pairs' || (takesSecond(first) && second !== '');

/** The choice as an argument of `cluster rehearse`; empty for its default. */
export function wordOf(choice: CaseChoice): string {
  const { first, second, gap } = choice;
  if (!hasGap(choice)) return first;
  return `${first === 'pairs' ? first : `${first}+${second}`}@${gap.trim()}`;
}

interface Props extends Bound<CaseChoice> {
  /** Absent: it has not been loaded. */
  readonly model: ClusterModel | undefined;
  /** The options that stand for several cases. */
  readonly groups?: readonly Option<string>[];
  readonly hint?: string | false;
}

export function CaseFields({ model, groups = [], hint, value, onChange }: Props) {
  const bind = binder(value, onChange);
  const cases = (model ? pairableCases(model) : []).map(({ id, title }) => ({
    value: id,
    label: title,
  }));
  const reboot = { value: 'reboot', label: 'The hosts reboot one after another' };
  return (
    <div class="grid fields">
      <SelectField
        label="Failure"
        hint={hint}
        options={[...groups, ...cases, reboot]}
        {...bind('first')}
      />
      {takesSecond(value.first) && (
        <SelectField
          label="Second failure"
          options={[{ value: '', label: 'None' }, ...cases]}
          {...bind('second')}
        />
      )}
      {hasGap(value) && (
        <TextField label="Time between them" hint="Such as 0s, 30s or 5m." {...bind('gap')} />
      )}
    </div>
  );
}
