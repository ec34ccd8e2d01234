// Cluster events, for people and for timelines. An event is a fact that one host observed; its text is a sentence that
// names the VM, object or host.

import type { Subject } from './facts/subject.ts';
import type { HostId, VmId } from './ids.ts';
import type { JsonValue } from './json.ts';

/** Every event type, with what it means. */
export const eventTypes = {
  'host.up': "A host's heartbeats arrive on the HA network, for the first time or again.",
  'host.suspected': 'A host has sent no heartbeat on the HA network for `suspectAfter`.',
  'host.failed':
    'A host has sent no heartbeat on the HA network for `failAfter`, and no lost link between sites explains that.',
  'host.started':
    "A host's daemon has started again. The details say when the previous one was last alive.",
  'host.crashed':
    "A host's daemon had ended without a clean stop, while its machine kept running. The details have the `cause`: `error`, `out-of-memory`, `hung` or `signal`.",
  'host.graceStarted':
    "A host's daemon is silent, and the host's keeper reports intact guests. HA waits for the daemon.",
  'host.graceEnded':
    'That wait has ended. The details have the `outcome`: `daemon-back`, `expired`, `turned-off`, `planned-restart` or `keeper-silent`.',
  'host.stalled':
    "A host's daemon has done nothing for `suspectAfter` or longer. The details say how long.",
  'host.timeStepped':
    'The time by which a host dates its events has stepped. The details say by how much.',
  'host.switchedOff':
    "A silent host's fence agent has confirmed that the host is off, so that its VMs on shared storage can restart.",
  'host.switchOffFailed': "A silent host's fence agent has failed. HA tries it again.",
  'host.confirmedOff': 'An admin has stated that a host is off.',
  'host.removed': 'A host was removed from the cluster.',
  'host.fileDamaged':
    'A small file of a host was missing, damaged or outdated. The details name it, and say whether a copy on that host has restored it.',
  'host.certificateRotated': 'A host has replaced its key and certificate.',
  'host.caRotated': 'A host has dropped the old CA, and accepts only the new one.',
  'host.restartPrepared': "A host's guests got a longer lease for a planned restart of its daemon.",
  'host.emulating': 'KVM does not work on a host, so its guests are emulated and slow.',
  'host.quarantined': "A host's storage link flaps or drops large frames, so VMs avoid the host.",
  'host.quarantineEnded': "A host's quarantine has ended.",
  'host.networkFailed': 'A bridge or VLAN that VMs use is cut off on a host.',
  'host.networkRestored': 'That bridge or VLAN works again, or no VM uses it any more.',
  'host.maintenanceStarted': 'A host has entered maintenance, or has started while in maintenance.',
  'host.maintenanceEnded': "A host's maintenance has ended.",
  'host.siteChanged': 'A user has put a host into a site, or taken it out of one.',
  'host.shuttingDown': 'A host has begun a clean shutdown.',
  'host.drained': 'A host that is in maintenance or is shutting down has no guests left.',
  'site.linkLost':
    'Two sites are up, and do not reach each other on the storage network. The details name them.',
  'site.linkRestored': 'Those sites reach each other again.',
  'cluster.shuttingDown': 'A host has begun to stop its guests for `cluster shutdown`.',
  'cluster.resumed': 'A cluster shutdown has ended, so HA starts the guests again.',
  'cluster.upgraded': 'The cluster has reached a higher feature level.',
  'update.step': 'A host has begun a step of `cluster update`.',
  'update.failed':
    'A step of `cluster update` has failed or its host stays away, so the update has stopped.',
  'update.finished': 'The last host has finished `cluster update`.',
  'network.step': 'A host has begun a step of `network apply`.',
  'network.failed':
    'A host has rolled its change of the network back, or cannot make it, so the change has stopped.',
  'network.finished': 'The last host has finished `network apply`.',
  'admission.changed': 'The reserve of admission control was changed.',
  'admission.warned': 'A VM was started although it breaks the reserve of admission control.',
  'balancing.changed': 'Automatic balancing was turned on or off.',
  'balancing.moving': 'Automatic balancing is migrating a VM.',
  'balancing.failed': 'A migration of automatic balancing was refused or failed.',
  'problem.began':
    'A problem of `cluster status` has lasted for 10 s. The master sends this only while a webhook or e-mail notification selects it.',
  'problem.worsened':
    'That problem has become critical, or has spread to another VM, host or device.',
  'problem.ended': 'That problem has been over for 10 s.',
  'task.interrupted':
    'A task was cut short, because its daemon ended, or its host went down or was removed. The details have its id and `kind`.',
  'webhook.created': 'A webhook was created.',
  'webhook.removed': 'A webhook was removed.',
  'email.created': 'An e-mail notification was created.',
  'email.removed': 'An e-mail notification was removed.',
  'master.elected': 'A host became the HA master.',
  'master.abdicated': 'A host stepped down as the HA master.',
  'ha.disarmed': 'HA was disarmed: it restarts and moves nothing by itself.',
  'ha.armed': 'HA was armed again, by `ha arm` or because the disarm expired.',
  'ha.timingChanged': 'A host has switched to another timing profile.',
  'backup.changed': 'A backup was pinned or unpinned, or has a new note.',
  'backup.pruned': 'Backups were removed from a repository.',
  'backup.damaged':
    'A backup, a copy, `backup verify` or a live restore found corrupt or missing data.',
  'backup.incomplete': 'A new backup lacks blocks that no replica could read.',
  'backup.restoreCancelled':
    "A live restore over a VM's disks was cancelled, and the VM has its former disks.",
  'backup.restoring': 'A live restore has created its VM or its disks, which are now being filled.',
  'backup.restored': 'A VM was created from a backup, or has got its disks.',
  'vm.created': 'A VM was created.',
  'image.added': 'An image was added to the library.',
  'image.removed': 'An image was removed from the library.',
  'vm.cloned': 'A clone of a VM is complete.',
  'vm.changed':
    "A VM's settings were changed. The details have the `changes`, each with its `key`, `from` and `to`.",
  'vm.recovered': 'A VM was rebuilt from the metadata of its RBD images.',
  'vm.removed': 'A VM was removed.',
  'bin.restored': 'An item was restored from the recycle bin.',
  'bin.purged': 'A user has deleted an item of the recycle bin for good.',
  'bin.expired': 'An item of the recycle bin was deleted for good, because its time was over.',
  'bin.gaveWay': 'An item of the recycle bin was deleted early, because it was in the way.',
  'vm.rebooting': '`vm reboot` is shutting the guest down to start it again.',
  'vm.reset': 'A guest was reset with `vm reset`.',
  'vm.started': 'A VM was started on a host, by a user or by HA, or resumed from its saved memory.',
  'vm.stopped': 'A VM was powered off by a user or by its guest; HA does not restart it.',
  'vm.suspended': "A guest's memory was saved and its VM powered off; HA does not restart it.",
  'vm.suspendFailed': 'A suspend failed or was cancelled.',
  'vm.checkpointDiscarded': 'The saved memory of a suspended VM was discarded.',
  'vm.shutDown': 'A guest was shut down with its host or the cluster; the VM stays protected.',
  'vm.leavesByRestart':
    'A VM with a PCI or USB device is shut down for the maintenance or shutdown of its host, and HA starts it again.',
  'vm.cannotLeave': 'A VM cannot migrate off a host that is in maintenance or is shutting down.',
  'vm.cannotReturn': 'A VM could not return to its host after maintenance, and stays where it is.',
  'vm.exited':
    "A guest's process exited unexpectedly, or was killed. If nobody asked for the kill, the details have its `cause` and `evidence`.",
  'vm.panicked': 'A guest reported a kernel panic.',
  'vm.ready': 'A guest sent its first heartbeat, or resumed sending them.',
  'vm.silent': 'A guest has sent no heartbeat for `guestSilentAfter`, or its guest agent stopped.',
  'vm.thawFailed':
    'A guest agent has not thawed the file systems after a backup, snapshot or clone.',
  'vm.serving': 'All service checks of a VM pass: for the first time since its boot, or again.',
  'vm.serviceFailing': 'A service check keeps failing, and the grace period is over.',
  'vm.serviceUnknown': "A VM's host cannot run a service check, or the checks were removed.",
  'vm.hung':
    'A silent guest has shown no other sign of life for `guestHungAfter`, a guest stays down after a panic or lets its watchdog expire, or HA has stopped restarting a guest that hangs or fails its service check.',
  'vm.paused': 'A guest was paused because its host could not renew the lease.',
  'vm.resumed':
    'A paused guest was resumed because the lease is valid again. `overdueMs` in the details is the time since its deadline passed.',
  'vm.stuck': 'A guest waits for a disk that its host cannot reach.',
  'vm.unstuck': 'A stuck guest has its disks again.',
  'vm.notGathered':
    'The link to the preferred site is lost, and a VM stays where it is. The text says why.',
  'vm.evacuating':
    'A host that is quarantined, or cut off from the disks of a guest, paused the guest, so that HA restarts it on a healthy host.',
  'vm.lost': 'A host gave up a guest that it may no longer run, for example after losing its lock.',
  'vm.copyInterrupted':
    'A backup or clone gave way to the migration of a VM that is cut off from its network. It begins again afterwards.',
  'vm.migrating': 'The live migration of a VM has begun.',
  'vm.migrated': 'A VM has migrated and runs on its target.',
  'vm.migrationFailed': 'A live migration has failed or was cancelled.',
  'vm.fenced': "The Ceph clients of a VM's former guest were blocklisted.",
  'vm.imageShared': 'A VM was started while another Ceph client had one of its images open.',
  'vm.protected': 'HA has recorded that it must restart the VM after a failure.',
  'vm.diskDetached': 'A VM was started without an optional disk that is inaccessible.',
  'vm.grown': 'vCPUs or memory were added to a running guest.',
  'vm.cutOff': 'A running guest has been cut off from one of its networks for 3 s.',
  'vm.reconnected': 'The networks of that guest work again on the same host.',
  'vm.nicAttached': 'A network card was hot-plugged.',
  'vm.nicDetached': 'A running guest has released a network card.',
  'vm.usbAttached': 'A running guest has got a USB device, or has got it back.',
  'vm.usbDetached':
    'A USB device was taken from a running guest, because its VM no longer asks for it.',
  'vm.usbPulled': 'The USB device of a running guest has disappeared from its host.',
  'vm.diskAttached': 'A disk that the guest lacked, such as an optional one, was hot-plugged.',
  'vm.diskFlattened': 'A linked disk no longer shares data with its parent.',
  'vm.diskResized': 'A disk has grown.',
  'vm.diskAdded': 'A disk was added to a VM.',
  'vm.diskCopied': 'A disk that was added is a copy of a disk of a VM, or of a backup.',
  'vm.diskRemoved': 'A disk was removed from a VM.',
  'vm.diskMoving': 'A disk is being moved to other storage.',
  'vm.diskMoved': 'A disk was moved to other storage.',
  'vm.diskMoveFailed': 'The move of a disk failed or was cancelled. The disk is where it was.',
  'failover.detected': 'The master found a protected VM that is not running.',
  'failover.waiting': 'A restart waits for storage, capacity, a lock, another VM or a retry.',
  'failover.lockFree': "The previous host's lock on the VM is released or has expired.",
  'failover.accessible': 'The objects that the VM requires are accessible.',
  'failover.placed': 'The master chose a host for the restart.',
  'failover.started': 'The VM was restarted.',
  'failover.failed': 'A restart attempt failed.',
  'failover.abandoned': 'A VM has reached its `maxRestarts` and is left in the error state.',
  'failover.cancelled':
    'A master ended a failover without a restart: the VM runs after all, is off, or is left to another master.',
  'failover.guestReady': 'The restarted guest sent its first heartbeat.',
  'address.taken': 'A host holds the cluster address.',
  'address.released': 'A host has stopped holding the cluster address.',
  'drill.started': 'A drill is about to kill a guest, or to take a host off its networks.',
  'drill.measured': 'The result of a drill for one VM.',
  'drill.ended': 'A drill has passed, failed or was cancelled.',
  'qualification.started': 'A qualification of the cluster has begun.',
  'qualification.ended': 'A qualification has ended, with any outcome.',
  'qualification.writesLost': 'A device has lost flushed writes in a power test.',
  'qualification.lossAccepted': 'An admin has accepted a device that has lost flushed writes.',
  'storage.copyAdded': 'A replica is being added to a disk.',
  'storage.copyLost': 'A replica left the in-sync set.',
  'storage.replicaReinstated':
    'A disk without a usable in-sync replica continues from one that has missed no write.',
  'storage.partialAdded': 'A partial replica keeps a second copy of what an absent replica misses.',
  'storage.partialMerged':
    'A disk without an in-sync replica continues from an absent one and a partial one.',
  'storage.partialRefused':
    'A partial replica cannot be merged: it or the returning replica is damaged, or they do not fit.',
  'storage.partialRemoved': 'A partial replica is no longer needed, or has failed.',
  'storage.retiredGivenUp': 'A device that ran out of space has deleted a retired replica.',
  'storage.copyRemoved': 'A replica was removed from a disk.',
  'storage.copyRestored': 'A replica is in sync again.',
  'storage.damaged': "A host's store is corrupt or rolled back, and is not used.",
  'storage.deviceFailed': 'A device is missing or has failed, and is not used.',
  'storage.deviceBack': 'A failed device is in use again.',
  'storage.drainStarted': 'The replicas on a device are being moved off it.',
  'storage.drainCancelled': 'The drain of a device was cancelled.',
  'storage.deviceDrained': 'The last replica has left a device that is being drained.',
  'storage.replicaFound': 'A replica on an adopted drive belongs to its disk again.',
  'storage.deviceRemoved': 'A data device was removed from its host.',
  'storage.deviceSlow': 'A device has been much slower than its peers for `slowDeviceAfter`.',
  'storage.deviceRecovered': 'A slow device is no longer slower than its peers.',
  'storage.evacuating': 'A replica is being moved from a slow device to a faster one.',
  'storage.moveRefused': 'A replica cannot follow its VM after `vm migrate --move-replicas`.',
  'storage.moving':
    'A replica is being moved for maintenance, for encryption, for balance or to the host of its VM.',
  'storage.full': 'A write to a disk found no space on a device.',
  'storage.hostNearFull': 'A device has reached `nearFullAtPercent`.',
  'storage.hostFull': 'A device has reached `fullAtPercent` and takes no new objects.',
  'storage.hostRoomAgain': 'A device that was full or nearly full has free space again.',
  'storage.detourBegan': 'Storage traffic of a host has moved to the HA network.',
  'storage.detourEnded':
    'No storage traffic of a host takes the HA network any more: its path is back, or the other host is gone.',
  'storage.pathBlackHole': 'The storage network drops large frames between two hosts.',
  'storage.pathRestored': 'Large frames pass again between two hosts.',
  'storage.policySet': 'A disk was given another storage policy.',
  'storage.rebuild': 'A replica is being rebuilt on another device or host.',
  'storage.restriped': 'A disk has switched to its new layout.',
  'storage.restriping': 'A disk is being copied to a new layout.',
  'storage.resync': 'A stale replica is being resynchronised.',
  'storage.added': 'A Ceph storage was added.',
  'storage.changed': "A storage's key, user or `ceph.conf` was replaced, or it became the default.",
  'storage.removed': 'A Ceph storage was removed.',
  'storage.unavailable': 'A host cannot use a Ceph storage, or a part of it.',
  'storage.available': 'A host can use a Ceph storage again.',
  'storage.badBlock': 'A block on a device does not match its checksum.',
  'storage.replicaDamaged':
    "A replica's files are damaged or missing. It is rebuilt if another replica is whole.",
  'storage.diverged': 'Replicas of a disk differ, although each matches its checksums.',
  'storage.repaired': 'Bad blocks of a replica were rewritten from another replica.',
  'storage.unreadable':
    'No replica has a good copy of a block. Further blocks of the same pass get no event.',
  'storage.voterReplaced': 'A voter of an object was replaced by another host.',
  'storage.votesRetreat': "A VM's votes move away from hosts that are absent or about to stop.",
  'storage.votesReturn': "A VM's votes move back to its own voters after a retreat.",
  'backup.created': 'A backup of a VM is complete.',
  'backup.failed':
    'A backup of a VM has failed or was cancelled, or the run of a job has ended with failures. Earlier backups are intact.',
  'snapshot.created': 'A snapshot of a VM was created.',
  'snapshot.failed': 'A snapshot could not be created. What was made of it is removed.',
  'snapshot.reverted': "A VM's disks and hardware were reverted to a snapshot.",
  'snapshot.expired': 'The time of a snapshot is over, and its removal has begun.',
  'snapshot.expiryDelayed': 'A snapshot has expired, but cannot be removed yet. That is retried.',
  'snapshot.removalStopped': 'The removal of a snapshot was cancelled, or ran short of space.',
  'snapshot.removed': 'A snapshot is gone, and its layers are merged.',
  'backup.tested': 'A backup has booted in a temporary VM.',
  'backup.testFailed': 'The test of a backup has failed.',
  'standby.tested': 'A standby VM has passed a test failover.',
  'standby.testFailed': 'The test failover of a standby VM has failed.',
  'standby.promoted': 'A standby VM has become an ordinary VM.',
  'standby.demoted': 'A VM was stopped and backed up, and has become a standby VM.',
  'standby.superseded':
    'Another cluster has promoted its copy of a VM, which no longer starts here.',
  'standby.added': 'A standby VM has its first recovery point.',
  'standby.failed': 'A standby VM cannot be updated, or a VM with a followed tag gets none.',
  'standby.resumed': 'A standby VM is updated again.',
  'backup.missed': 'A scheduled backup has not begun an hour after its time.',
  'backup.pruneFailed': 'A schedule or job could not remove its old backups, or free their space.',
  'backup.copied': 'Backups were copied to another repository.',
  'backup.copyFailed': 'A copy to another repository has failed or was cancelled.',
  'backup.repositorySet': 'A named repository was added or changed, or got a new key.',
  'backup.repositoryRemoved': 'A named repository was removed. Its backups stay.',
  'backup.scheduleSet': 'A backup schedule was created or changed.',
  'backup.scheduleRemoved': 'A backup schedule was removed.',
  'backup.jobFinished': 'The run of a backup job has ended without failures.',
  'backup.jobSet': 'A backup job was created, changed, paused or resumed.',
  'backup.jobRemoved': 'A backup job was removed.',
  'settings.changed':
    'A setting of the cluster was set, changed or removed. The details have its `kind` and `name`, and the `changes`.',
  'settings.changeLost':
    'Hosts that could not reach each other changed the same setting, and this change has lost.',
  'firewall.groupSet': 'A firewall group was created or changed.',
  'firewall.groupRemoved': 'A firewall group was removed.',
  'privateNetwork.created': 'A private network was created.',
  'privateNetwork.removed': 'A private network was removed.',
  'pool.set': 'A device pool was created, or its description was changed.',
  'pool.removed': 'A device pool was removed.',
  'pool.deviceAdded': 'A PCI or USB device was added to a pool.',
  'pool.deviceRemoved': 'A PCI or USB device was removed from a pool.',
  'ldap.failed': 'A host can use no server of the LDAP directory.',
  'ldap.recovered': 'A host can use the LDAP directory again.',
  'ldap.accessEnded':
    'The logins and API tokens of a user ended because of a change in the LDAP directory.',
  'audit.change': 'A change was requested over HTTPS or the API socket. The event has the result.',
  'audit.download': 'A file or folder was requested from a backup.',
  'audit.console': "A VM's display was opened, or its serial console got input.",
  'audit.login': 'A user logged in.',
  'audit.trimmed':
    'A host removed audit records before their time, for lack of room. It says so once a day.',
  'audit.refused': 'A login or a change of an account failed, or a change was refused to its user.',
} as const;

export type EventType = keyof typeof eventTypes;

export type EventDetails = { readonly [key: string]: JsonValue };

/** Who made which request, from where, and with what result. */
export type AuditRecord = {
  /** Null: the owner of the host's socket, or an unknown name in a failed login. */
  readonly user: string | null;
  readonly userId: string | null;
  readonly tokenId: string | null;
  /** An IP address, or `socket`. */
  readonly source: string;
  readonly method: string;
  readonly path: string;
  /** Some fields of the body, which hold no secrets. */
  readonly fields: Readonly<Record<string, string | number | boolean>>;
  /** `ok`, the error code, or `opened` for a console, a stream or a task that has only begun. */
  readonly result: string;
};

export interface ClusterEvent {
  /** Milliseconds since 1970, by the clock of the host that saw it; for people, never for decisions. */
  readonly at: number;
  readonly host: HostId;
  readonly type: EventType;
  readonly vm?: VmId;
  readonly vmName?: string;
  /** The VM's project at that time. */
  readonly project?: string;
  readonly audit?: AuditRecord;
  readonly text: string;
  /** The other VMs that `text` names, if it gives a reason. */
  readonly subjects?: readonly Subject[];
  /** Facts for programs; the keys depend on the type. */
  readonly details?: EventDetails;
}

export type Emit = (
  type: EventType,
  text: string,
  vm?: { readonly vm: VmId; readonly name: string; readonly project?: string | undefined },
  details?: EventDetails,
  subjects?: readonly Subject[],
) => void;
