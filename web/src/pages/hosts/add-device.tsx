// Adding a device. Only a command on the host itself can do that, so this shows the command.

import { Plus } from 'lucide-preact';
import { type DeviceClass, defaultDeviceClass } from '../../../../src/model/device.ts';
import type { HostReply } from '../../../../src/schema/cluster/cluster.ts';
import { Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { CheckField, TextField, useForm } from '../../components/fields.tsx';
import { Commands, shellWord } from './command.tsx';

/** A host of an older release does not tell its paths. */
export function pathsOf({ system }: HostReply) {
  return (
    system ?? { configFile: '/var/lib/holdfast/config.yaml', dataDir: '/var/lib/holdfast/data' }
  );
}

export function AddCommands(props: {
  host: HostReply;
  path: string;
  deviceClass: DeviceClass;
  adopts?: boolean;
}) {
  const config = shellWord(pathsOf(props.host).configFile);
  const add = `holdfast host add-device ${shellWord(props.path)} --class ${props.deviceClass} --config ${config}${props.adopts ? ' --adopt' : ''}`;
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

function AddDialog({ host }: { host: HostReply }) {
  const [form, bind] = useForm({ path: '/mnt/disk1', isFast: false, adopts: false });
  return (
    <Dialog title={`Add a device to ${host.name}`}>
      <CheckField
        label="The drive comes from a lost host"
        hint="Its replicas are kept, for repair and recovery. Its votes never count again."
        {...bind('adopts')}
      />
      <TextField
        label="Mount point"
        hint={
          form.adopts
            ? 'Mount the drive as it is, and list it in /etc/fstab with nofail. For a system drive, give the path of data/store on it.'
            : 'Make an empty ext4 or XFS file system on the drive, mount it here, and list it in /etc/fstab with nofail.'
        }
        {...bind('path')}
      />
      <CheckField
        label="Class fast"
        hint="For SSDs, if the cluster also has slower drives."
        {...bind('isFast')}
      />
      <p>Then run this on {host.name} as root. Its VMs keep running.</p>
      <AddCommands
        adopts={form.adopts}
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
