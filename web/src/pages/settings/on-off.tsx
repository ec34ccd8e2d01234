// A setting of the cluster that is on or off, with a button that asks before it switches.

import { capitalised } from '../../../../src/model/text/state-words.ts';
import { call } from '../../api/client.ts';
import { Button } from '../../components/button.tsx';
import { confirmChange } from '../../components/outcome.tsx';

interface Props {
  readonly isOn: boolean;
  /** In the question, such as `the second path`. */
  readonly name: string;
  readonly isPlural?: boolean;
  readonly route:
    | 'PUT /v1/ha/second-path'
    | 'PUT /v1/ha/vote-retreat'
    | 'PUT /v1/cluster/repair/partial-replicas';
  /** What each state means. */
  readonly effects: { readonly on: string; readonly off: string };
  readonly isDestructive?: boolean;
}

export function OnOff({ isOn, name, isPlural, route, effects, isDestructive = false }: Props) {
  const other = isOn ? 'off' : 'on';
  const ask = () =>
    confirmChange({
      title: `Turn ${name} ${other}?`,
      body: effects[other],
      action: `Turn ${other}`,
      isDestructive,
      run: () => call(route, { body: { enabled: !isOn } }),
      done: `${capitalised(name)} ${isPlural ? 'are' : 'is'} ${other}`,
    });
  return (
    <div class="row">
      {isOn ? 'On' : 'Off'}
      <Button needs={route} onClick={ask}>
        Turn {other}
      </Button>
    </div>
  );
}
