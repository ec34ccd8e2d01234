// Draining and removing a device, and the progress of a drain.

import { mainDeviceName } from '../../../../src/model/device.ts';
import { roundSize } from '../../../../src/model/quantities.ts';
import { capitalised } from '../../../../src/model/text/state-words.ts';
import { afterDrainFix, unreadableText } from '../../../../src/model/text/unreadable-text.ts';
import type { Device } from '../../../../src/schema/cluster/cluster.ts';
import type { DeviceDrainReply } from '../../../../src/schema/cluster/devices.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Badge, NotedBadge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Facts } from '../../components/card.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { CheckField, useForm } from '../../components/fields.tsx';
import { Progress } from '../../components/progress.tsx';
import { Loaded, Notice, Sentence } from '../../components/states.tsx';
import { formatTime, plural } from '../../format.ts';

const route = '/v1/hosts/:host/devices/:device/drain';
const progressPollMs = 1000;
const maxListed = 8;

interface Props {
  readonly host: string;
  readonly device: Device;
}

type Replica = DeviceDrainReply['replicas'][number];

/** By its id, so that a page that is out of date cannot act on a new drive at the same path. */
function targetOf({ host, device }: Props) {
  return { host, device: device.store ?? device.name };
}

function DrainDialog(props: Props) {
  const target = targetOf(props);
  const status = useResource(`GET ${route}`, target);
  const [{ force }, bind] = useForm({ force: false });
  const blocked = status.data?.replicas.filter(({ state }) => state === 'blocked') ?? [];
  return (
    <Dialog
      title={`Drain ${props.device.name} of ${props.host}?`}
      submitLabel="Drain"
      disabledReason={blocked.length > 0 && !force ? 'Some replicas cannot move now.' : null}
      onSubmit={() => call(`PUT ${route}`, { ...target, body: { force } })}
    >
      <Loaded resource={status}>
        {({ replicas, bytesLeft }) => (
          <p>
            The device will take no new replicas.{' '}
            {replicas.length > 0 &&
              `It has ${plural(replicas.length, 'replica')} to move, with at most ${roundSize(bytesLeft)}. A replica leaves only when its successor is in sync.`}
          </p>
        )}
      </Loaded>
      {blocked.length > 0 && (
        <>
          <Notice tone="danger" title={`${plural(blocked.length, 'replica')} cannot move now`}>
            {blocked.slice(0, maxListed).map(({ disk, problem }) => (
              <p key={disk}>
                {disk}: {problem}
              </p>
            ))}
            {blocked.length > maxListed && <p>and {blocked.length - maxListed} more</p>}
          </Notice>
          <CheckField
            label="Drain anyway"
            hint="Moves what can move now, and the rest when it can."
            {...bind('force')}
          />
        </>
      )}
    </Dialog>
  );
}

function RemoveDialog(props: Props) {
  const { host, device } = props;
  const [{ force }, bind] = useForm({ force: false });
  return (
    <Dialog
      title={`Remove ${device.name} of ${host}?`}
      submitLabel="Remove"
      isDestructive
      onSubmit={() =>
        call('DELETE /v1/hosts/:host/devices/:device', { ...targetOf(props), query: { force } })
      }
    >
      <p>
        {host} closes the device and deletes it from its configuration. You can then unmount it.
      </p>
      {device.problem !== null && (
        <CheckField
          label="Give up its replicas"
          hint="A disk that has no other replica stays inaccessible."
          {...bind('force')}
        />
      )}
    </Dialog>
  );
}

export function DrainButton(props: Props & { readonly variant?: 'primary' }) {
  if (props.device.drain) {
    return (
      <Button
        needs="DELETE /v1/hosts/:host/devices/:device/drain"
        onClick={() => call(`DELETE ${route}`, targetOf(props))}
      >
        Cancel drain
      </Button>
    );
  }
  return (
    <DialogButton
      variant={props.variant ?? 'default'}
      needs="PUT /v1/hosts/:host/devices/:device/drain"
      dialog={<DrainDialog {...props} />}
    >
      Drain (empty)
    </DialogButton>
  );
}

export function RemoveButton(props: Props & { readonly variant?: 'primary' }) {
  const { components, problem } = props.device;
  return (
    <DialogButton
      variant={props.variant ?? 'default'}
      needs="DELETE /v1/hosts/:host/devices/:device"
      disabledReason={
        components > 0 && problem === null ? 'It holds replicas. Drain it first.' : null
      }
      dialog={<RemoveDialog {...props} />}
    >
      Remove device
    </DialogButton>
  );
}

function Leaving({ disk, state, sizeBytes, bytesLeft, to, problem }: Replica) {
  if (state === 'moving') {
    const text = `Copying to ${to}: at most ${roundSize(bytesLeft)} left`;
    return <Progress label={`Move of ${disk}`} fraction={1 - bytesLeft / sizeBytes} text={text} />;
  }
  if (problem === null) return <Badge>Pending</Badge>;
  return <NotedBadge word={['Blocked', 'danger']} note={<Sentence text={problem} />} />;
}

const order: readonly Replica['state'][] = ['blocked', 'moving', 'pending'];

function DrainStatus({ device, replicas, bytesLeft, since, unreadable }: DeviceDrainReply) {
  const loss = unreadable.length > 0 && `${capitalised(unreadableText(unreadable))}.`;
  if (replicas.length === 0 && loss) {
    return (
      <Notice tone="danger" title="The device is drained, but data is lost">
        {loss} {afterDrainFix}
      </Notice>
    );
  }
  if (replicas.length === 0) {
    return (
      <Notice tone="good" title="The device is drained">
        {device === mainDeviceName ? "It still holds the host's votes." : 'You can remove it now.'}
      </Notice>
    );
  }
  const listed = replicas.toSorted((a, b) => order.indexOf(a.state) - order.indexOf(b.state));
  return (
    <Facts
      items={[
        ['Left', `${plural(replicas.length, 'replica')}, at most ${roundSize(bytesLeft)}`],
        ...listed.slice(0, maxListed).map((one) => [one.disk, <Leaving {...one} />] as const),
        listed.length > maxListed && ['More replicas', listed.length - maxListed],
        loss !== false && ['Lost data', loss],
        since !== null && ['Draining since', formatTime(since)],
      ]}
    />
  );
}

export function DrainProgress(props: Props) {
  const status = useResource(`GET ${route}`, { ...targetOf(props), everyMs: progressPollMs });
  return <Loaded resource={status}>{(found) => <DrainStatus {...found} />}</Loaded>;
}
