// The guide to replacing the drive of a device, which `?replace=DEVICE` opens. It keeps no progress of its own: whether a
// step is done follows from the host's state. It only remembers the old device, whose drive must be named after its removal.

import { X } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import { quote } from 'shlex';
import { mainDeviceName } from '../../../../src/model/device.ts';
import { driveText } from '../../../../src/model/monitoring/device-text.ts';
import type { Device, HostReply } from '../../../../src/schema/cluster/cluster.ts';
import { path } from '../../api/client.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { Notice } from '../../components/states.tsx';
import { AddCommands, DriveField, formatOption, pathsOf, RebalanceNote } from './add-device.tsx';
import { Commands } from './command.tsx';
import { DrainButton, DrainProgress, RemoveButton } from './device-drain.tsx';
import { MaintenanceButton } from './maintenance.tsx';

/** By host and device, for as long as the UI is loaded. */
const oldDevices = new Map<string, Device>();

interface Props {
  readonly host: HostReply;
  /** As it was when the guide was opened. */
  readonly old: Device;
  /** What is at its path now. */
  readonly now: Device | undefined;
}

function Step(props: { title: string; isDone?: boolean; children?: ComponentChildren }) {
  return (
    <li>
      <strong>{props.title}</strong> {props.isDone && <Badge tone="good">Done</Badge>}
      {!props.isDone && <div class="step">{props.children}</div>}
    </li>
  );
}

function OldDrives({ old: { drives = [] } }: Pick<Props, 'old'>) {
  if (drives.length === 0) return <p>The model and serial number of the old drive are unknown.</p>;
  return (
    <p>
      {drives.length === 1 ? 'The old drive is' : 'The device is on these drives:'}{' '}
      <strong>{drives.map((drive) => driveText(drive, false)).join('; ')}</strong>.
    </p>
  );
}

function Drain({ host, device }: { host: HostReply; device: Device }) {
  const target = { host: host.name, device };
  return (
    <>
      {device.drain && <DrainProgress {...target} />}
      <DrainButton {...target} variant="primary" />
    </>
  );
}

function DataSteps({ host, old, now }: Props) {
  const [drive, setDrive] = useState('');
  const present = now?.store === old.store ? now : undefined;
  const isAdded = now !== undefined && present === undefined && now.problem === null;
  const hasFailed = (present ?? old).problem !== null;
  const isEmpty = present === undefined || present.drain === 'drained';
  return (
    <>
      <Step
        title={hasFailed ? 'Rebuild its replicas on other devices' : 'Empty the device'}
        isDone={isEmpty}
      >
        <p>
          {hasFailed
            ? 'Those of a dead drive are rebuilt by themselves, and a drain begins that at once. If they fit nowhere else, go on to the next step and give them up there: they are then rebuilt on the new drive.'
            : 'The VMs keep running, and no disk has fewer replicas meanwhile. If the replicas fit nowhere else, add the new drive first, with Add device below.'}
        </p>
        {present?.store === null && (
          <p>This device was never read, so it cannot be drained. Go on.</p>
        )}
        {present?.store != null && <Drain host={host} device={present} />}
      </Step>
      <Step title="Remove the device from the host" isDone={present === undefined}>
        <p>Nothing on the drive is deleted.</p>
        {present && (
          <RemoveButton
            host={host.name}
            device={present}
            {...(isEmpty && { variant: 'primary' })}
          />
        )}
      </Step>
      <Step title="Swap the drive" isDone={isAdded}>
        <OldDrives old={old} />
        <p>Unmount it on {host.name} as root, and take it out:</p>
        <Commands lines={[`umount ${quote(old.name)}`]} />
        <p>Then put the new drive in.</p>
      </Step>
      <Step title="Add the new drive" isDone={isAdded}>
        <DriveField value={drive} onChange={setDrive} />
        <p>Run this on {host.name} as root. Its VMs keep running.</p>
        <AddCommands
          host={host}
          path={old.name}
          deviceClass={old.class}
          option={formatOption(drive)}
        />
      </Step>
      <Step title="Fill it">
        <RebalanceNote />
      </Step>
    </>
  );
}

/** The store of a failed device stays behind: the host starts with an empty one, and is filled again. */
function CopyDirectory({ host, hasFailed }: { host: HostReply; hasFailed: boolean }) {
  const { configFile, dataDir } = pathsOf(host);
  const home = configFile.slice(0, configFile.lastIndexOf('/'));
  const folder = home !== '' && dataDir.startsWith(`${home}/`) ? home : dataDir;
  const store = quote(`.${dataDir.slice(folder.length)}/store`);
  const copy = hasFailed
    ? `tar -C ${quote(folder)} --exclude ${store} -cf - . | tar -C /mnt/new -xpf -`
    : `cp -a --sparse=always ${quote(folder)}/. /mnt/new/`;
  return (
    <>
      <p>Mount the new drive at /mnt/new, and run this on {host.name} as root:</p>
      <Commands lines={['systemctl stop holdfast', copy]} />
      <p>Then unmount the old drive, mount the new one at {folder}, and correct /etc/fstab.</p>
      {hasFailed && (
        <p>
          Keep the old drive until all disks are healthy: it may have the last replica of one. If{' '}
          {dataDir} cannot be read, create it anew with a copy of members.json from another host. If
          the host's keys are lost too, remove the host and add it again.
        </p>
      )}
    </>
  );
}

function MainSteps({ host, old, now = old }: Props) {
  const hasFailed = old.problem !== null;
  const isUp = host.storage === 'reachable';
  return (
    <>
      {!hasFailed && (
        <Step title="Empty the device" isDone={now.drain === 'drained'}>
          <p>Less is then left to copy. Skip this step if the replicas fit nowhere else.</p>
          <Drain host={host} device={now} />
        </Step>
      )}
      <Step title="Move the VMs away" isDone={host.maintenance === true && host.vms === 0}>
        <p>The main device also holds the host's votes and settings, so the daemon must stop.</p>
        <MaintenanceButton host={host} />
      </Step>
      <Step title="Copy the host's directory to the new drive">
        <OldDrives old={old} />
        <CopyDirectory host={host} hasFailed={hasFailed} />
      </Step>
      <Step title="Start the daemon">
        <Commands lines={['systemctl start holdfast']} />
        <p>Never start it from the old drive again: that is now an outdated copy.</p>
      </Step>
      <Step title="Put the host back into use">
        <p>
          {hasFailed
            ? 'Leave maintenance. The host gets its replicas and votes back by itself.'
            : 'Cancel the drain, and leave maintenance.'}
        </p>
        <div class="row">
          {isUp && now.drain && <DrainButton host={host.name} device={now} />}
          {isUp && host.maintenance && <MaintenanceButton host={host} />}
        </div>
      </Step>
    </>
  );
}

export function Replacement({ host }: { host: HostReply }) {
  const location = useLocation();
  const name = location.query['replace'];
  const element = useRef<HTMLDivElement>(null);
  useEffect(() => element.current?.scrollIntoView({ block: 'center' }), [name]);
  if (name === undefined || (host.devices ?? []).length === 0) return null;
  const key = `${host.name} ${name}`;
  const now = host.devices?.find((device) => device.name === name);
  const known = oldDevices.get(key);
  // A data device may fail, or tell its drive, after the guide was opened.
  const isSame = name !== mainDeviceName && known?.store === now?.store;
  const old = isSame ? now : (known ?? now);
  if (old !== undefined) oldDevices.set(key, old);
  const close = () => {
    oldDevices.delete(key);
    location.route(path`/hosts/${host.name}`, true);
  };
  const Steps = name === mainDeviceName ? MainSteps : DataSteps;
  return (
    <div ref={element}>
      <Card
        title={`Replace the drive of ${name}`}
        actions={<Button icon={X} label="Close the guide" onClick={close} />}
      >
        {old === undefined ? (
          <Notice title={`${host.name} has no such device`}>
            If you have removed it, go on with Add device below.
          </Notice>
        ) : (
          <ol class="steps">
            <Steps host={host} old={old} now={now} />
          </ol>
        )}
      </Card>
    </div>
  );
}
