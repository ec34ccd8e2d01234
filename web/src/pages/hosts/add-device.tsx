// Adding a device. Only a command on the host itself can do that, so this shows the command.

import { Plus } from 'lucide-preact';
import { quote } from 'shlex';
import { type DeviceClass, defaultDeviceClass } from '../../../../src/model/device.ts';
import type { HostReply } from '../../../../src/schema/cluster/cluster.ts';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { CheckField, SelectField, TextField, useForm } from '../../components/fields.tsx';
import { Commands } from './command.tsx';

/** The package's paths stand in until the host has reported its own. */
export function pathsOf({ system }: HostReply) {
  return (
    system ?? { configFile: '/var/lib/holdfast/config.yaml', dataDir: '/var/lib/holdfast/data' }
  );
}

/** An empty field gives a name that no drive has. */
export const formatOption = (drive: string): string =>
  `--format ${quote(drive.trim() || '/dev/DRIVE')}`;

export function DriveField(props: { value: string; onChange: (value: string) => void }) {
  return (
    <TextField
      label="Blank drive"
      placeholder="/dev/nvme1n1"
      hint="Its path, as lsblk shows it. It is formatted with ext4, listed in /etc/fstab and mounted. A drive that has anything on it is refused."
      {...props}
    />
  );
}

export function AddCommands(props: {
  host: HostReply;
  path: string;
  deviceClass: DeviceClass;
  option: string | null;
}) {
  const config = quote(pathsOf(props.host).configFile);
  const add = `holdfast host add-device ${quote(props.path)} --class ${props.deviceClass} --config ${config}${props.option === null ? '' : ` ${props.option}`}`;
  return <Commands lines={[add, 'holdfast host prepare-restart && systemctl restart holdfast']} />;
}

export function RebalanceNote() {
  return (
    <p>
      The device gets new disks, and replicas that have no other place. To move existing ones onto
      it, <a href="/settings/balancing">rebalance the disks</a>.
    </p>
  );
}

const origins = {
  blank: 'is blank',
  mounted: 'has an empty file system',
  lost: 'comes from a lost host',
};

const mountHints: Readonly<Record<keyof typeof origins, string>> = {
  blank: 'A folder that is empty, or does not exist yet.',
  mounted: 'Mount its ext4 or XFS file system here, and list it in /etc/fstab with nofail.',
  lost: 'Mount the drive as it is, and list it in /etc/fstab with nofail. For a system drive, give the path of data/store on it. Its replicas are kept, for repair and recovery. Its votes never count again.',
};

function AddDialog({ host }: { host: HostReply }) {
  const origin = 'blank' as keyof typeof origins;
  const [form, bind] = useForm({ origin, drive: '', path: '/mnt/disk1', isFast: false });
  const options = { blank: formatOption(form.drive), mounted: null, lost: '--adopt' };
  return (
    <Dialog title={`Add a device to ${host.name}`}>
      <SelectField label="The drive" options={origins} {...bind('origin')} />
      {form.origin === 'blank' && <DriveField {...bind('drive')} />}
      <TextField label="Mount point" hint={mountHints[form.origin]} {...bind('path')} />
      <CheckField
        label="Class fast"
        hint="For SSDs, if the cluster also has slower drives."
        {...bind('isFast')}
      />
      <p>Then run this on {host.name} as root. Its VMs keep running.</p>
      <AddCommands
        option={options[form.origin]}
        host={host}
        path={form.path.trim()}
        deviceClass={form.isFast ? 'fast' : defaultDeviceClass}
      />
      <RebalanceNote />
    </Dialog>
  );
}

export function AddDeviceButton({ host }: { host: HostReply }) {
  return (
    <DialogButton icon={Plus} dialog={<AddDialog host={host} />}>
      Add device
    </DialogButton>
  );
}
