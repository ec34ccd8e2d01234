// The cluster's timing profile, and the switch between the two.

import { call } from '../../api/client.ts';
import { Button } from '../../components/button.tsx';
import { confirmChange } from '../../components/outcome.tsx';

const effects = {
  fast: 'HA restarts the VMs of a dead host more than 2 s sooner. The price: a host that stalls or loses its storage link for about a second has its guests paused, and soon restarted elsewhere.',
  default:
    'Each host uses its configured timings. Failovers take longer, and short stalls do no harm.',
};

function askToSwitch(profile: keyof typeof effects): void {
  confirmChange({
    title: `Use the ${profile} timing profile?`,
    body: `${effects[profile]} The switch interrupts no guest.`,
    action: 'Switch',
    isDestructive: false,
    run: () => call('PUT /v1/ha/timing', { body: { profile } }),
    done: `The timing profile is ${profile}`,
  });
}

export function Timing({ profile }: { profile: string }) {
  const other = profile === 'default' ? 'fast' : 'default';
  return (
    <div class="row">
      {profile}
      <Button needs="PUT /v1/ha/timing" onClick={() => askToSwitch(other)}>
        Use {other}
      </Button>
    </div>
  );
}
