// Questions as a new user types them, each with the sections that answer it. One of those must be among the search's
// first three hits. A page without an anchor stands for all of its sections.

export const questions: Readonly<Record<string, readonly string[]>> = {
  'how do I get a deleted VM back': ['operating/undo.html#get-a-deleted-vm-back'],
  'replace a drive': ['operating/devices.html#replace-a-drive'],
  'rename a host': ['operating/hosts.html#rename-a-host'],
  'how do I add a new host to the cluster': ['operating/hosts.html#add-a-host'],
  "make a VM's disk bigger": ['operating/disks.html#grow-or-resize-a-disk'],
  'restore a single file from a backup': ['operating/backup-files.html'],
  'I forgot the admin password': [
    'operating/remote-access.html#add-users-and-reset-passwords',
    'operating/web-ui.html#log-in',
  ],
  "my VM won't start": [
    'operating/why.html',
    'operating/console.html#when-a-vm-does-not-boot',
    'operating/vms.html#what-can-go-wrong',
  ],
  'how do I move a running VM to another host': ['operating/migration.html'],
  'give a VM more RAM': ['operating/vms.html#change-or-rename-a-vm'],
  'roll back to a snapshot': ['operating/snapshots.html#revert-to-a-snapshot'],
  'keep two VMs on different hosts': ['operating/rules.html'],
  'limit disk speed of a VM': ['operating/guest-hardware.html#io-limits'],
  'send alerts by email': ['operating/monitoring.html#e-mail'],
  'remove a dead node': ['operating/recovery.html#a-host-is-permanently-lost'],
  'which ports to open in firewall': ['operating/hosts.html#ports-to-open-in-a-firewall'],
  'where are the logs': [
    'operating/hosts.html#logs-of-the-daemon-and-the-guests',
    'operating/console.html#logs',
  ],
  '2 node cluster': ['operating/sites.html#two-nodes-and-a-witness'],
  'replace the self-signed certificate': ['operating/remote-access.html#certificates'],
  'why did my host reboot by itself': ['operating/host-os.html#watchdog-and-kernel-panics'],
  'vm start --on': ['reference/cli.html#vm-start'],
  '--from': ['reference/cli.html'],
  snap: ['operating/snapshots.html'],
  STONITH: ['concepts.html#locks-and-fencing'],
  'shut down the whole cluster for a power outage': [
    'operating/maintenance.html#shut-down-the-cluster',
  ],
};
