// Whether HA is armed, its timing profile, the grace for daemons, the second path for storage, and the preferred site.

import { namesText } from '../../../../src/model/text/names-text.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Facts } from '../../components/card.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { SelectField, useForm } from '../../components/fields.tsx';
import { confirmChange, toastDone } from '../../components/outcome.tsx';
import { LoadedCard } from '../../components/states.tsx';
import { formatDuration, formatTime } from '../../format.ts';
import { Grace } from './grace.tsx';
import { OnOff } from './on-off.tsx';
import { hasSeveralSites, PreferredSite } from './preferred-site.tsx';
import { Timing } from './timing.tsx';

const hourMs = 3_600_000;
const expiries = [0.25, 1, 4, 12, 24, 168].map((hours) => ({
  value: `${hours}`,
  label: `After ${formatDuration(hours * hourMs)}`,
}));

const secondPath = {
  name: 'the second path',
  route: 'PUT /v1/ha/second-path',
  effects: {
    on: 'When the storage network fails, its traffic takes the HA network, and guests keep running.',
    off: 'When the storage network fails, guests pause. Traffic that is on the HA network now stays there until its own path is back.',
  },
} as const;

const voteRetreat = {
  name: 'the retreat of votes',
  route: 'PUT /v1/ha/vote-retreat',
  effects: {
    on: 'When a host is away, its votes move to the hosts that are left, so that VMs survive a second failure.',
    off: 'Votes stay on an absent host until the repair delay is over. Those that have retreated return.',
  },
} as const;

function DisarmDialog() {
  const [{ hours }, bind] = useForm({ hours: '1' });
  const body = hours === '' ? {} : { forMs: Number(hours) * hourMs };
  const disarm = async () => toastDone('Disarmed HA', await call('POST /v1/ha/disarm', { body }));
  return (
    <Dialog title="Disarm HA?" submitLabel="Disarm" isDestructive onSubmit={disarm}>
      <p>
        HA then neither restarts nor moves VMs by itself. A host that is cut off from the others
        still pauses its guests.
      </p>
      <SelectField
        label="Arm it again"
        options={[...expiries, { value: '', label: 'By hand' }]}
        {...bind('hours')}
      />
    </Dialog>
  );
}

function askToArm(): void {
  confirmChange({
    title: 'Arm HA?',
    body: 'It restarts the protected VMs that have failed meanwhile.',
    action: 'Arm',
    isDestructive: false,
    run: () => call('POST /v1/ha/arm'),
    done: 'Armed HA',
  });
}

export function HighAvailability() {
  const ha = useResource('GET /v1/ha', {});
  const action = ha.data?.armed ? (
    <DialogButton needs="POST /v1/ha/disarm" dialog={<DisarmDialog />}>
      Disarm
    </DialogButton>
  ) : (
    <Button variant="primary" needs="POST /v1/ha/arm" onClick={askToArm}>
      Arm
    </Button>
  );
  return (
    <LoadedCard title="High availability" actions={ha.data && action} resource={ha}>
      {({ armed, disarmedSince, disarmedUntil, waiting, preferredSite, ...status }) => (
        <Facts
          items={[
            [
              'State',
              armed ? <Badge tone="good">Armed</Badge> : <Badge tone="warning">Disarmed</Badge>,
            ],
            disarmedSince !== null && ['Since', formatTime(disarmedSince)],
            !armed && ['Arms itself', disarmedUntil === null ? 'Never' : formatTime(disarmedUntil)],
            waiting.length > 0 && ['Waiting VMs', namesText(waiting.map(({ name }) => name))],
            ['Timing profile', <Timing profile={status.timingProfile} />],
            ['Grace for a silent daemon', <Grace graceMs={status.graceMs} />],
            ['Second path for storage', <OnOff {...secondPath} isOn={status.secondPath} />],
            ['Retreat of votes', <OnOff {...voteRetreat} isOn={status.voteRetreat} />],
            (preferredSite !== null || hasSeveralSites()) && [
              'Preferred site',
              <PreferredSite site={preferredSite} />,
            ],
          ]}
        />
      )}
    </LoadedCard>
  );
}
