// Whether votes retreat from absent hosts, and the switch for it.

import { call } from '../../api/client.ts';
import { Button } from '../../components/button.tsx';
import { confirmChange } from '../../components/saved.ts';

const effects = {
  on: 'When a host is away, its votes move to the hosts that are left, so that VMs survive a second failure.',
  off: 'Votes stay on an absent host until the repair delay is over. Those that have retreated return.',
};

function askToTurn(state: keyof typeof effects): void {
  confirmChange({
    title: `Turn the retreat of votes ${state}?`,
    body: effects[state],
    action: `Turn ${state}`,
    isDestructive: false,
    run: () => call('PUT /v1/ha/vote-retreat', { body: { enabled: state === 'on' } }),
    done: `The retreat of votes is ${state}`,
  });
}

export function VoteRetreat({ isOn }: { isOn: boolean }) {
  const other = isOn ? 'off' : 'on';
  return (
    <div class="row">
      {isOn ? 'On' : 'Off'}
      <Button needs="PUT /v1/ha/vote-retreat" onClick={() => askToTurn(other)}>
        Turn {other}
      </Button>
    </div>
  );
}
