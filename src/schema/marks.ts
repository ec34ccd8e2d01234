// What a field of a request can name. For each mark, api/server/projects/request-checks.ts has what the member of a
// project may name, and api/server/access/host-reach.ts what needs an admin.

export type Mark =
  | 'vm'
  /** A VM that may have been removed, and only selects from the reply. */
  | 'vmFilter'
  /** The name that a VM is to get. */
  | 'newVm'
  /** An object: the definition of a VM that may exist. */
  | 'plannedVm'
  /** An object: the definition of a firewall group that may exist. */
  | 'plannedGroup'
  /** A VM that another starts after. */
  | 'dependency'
  /** The label of a placement rule of this kind. */
  | 'together'
  | 'separate'
  /** A number: a VM's CPU weight or limit. */
  | 'cpuShare'
  | 'project'
  /** The project that a copy of the request's VM goes to. */
  | 'copyProject'
  | 'task'
  /** An item of the recycle bin. */
  | 'binItem'
  | 'object'
  /** An image of the library, or a URL. */
  | 'image'
  | 'bootImage'
  | 'rbdImage'
  | 'diskPath'
  /** Hosts of which the caller states that they are off. */
  | 'hostsOff'
  /** An object: a change to the settings of a disk. */
  | 'diskChange'
  /** An object: a network card. */
  | 'card'
  /** An object: a change to the address filter and the firewall of a card. */
  | 'cardSecurity'
  | 'network'
  /** A private network that is read or removed. */
  | 'privateNetwork'
  /** A private network that only VMs know. */
  | 'orphanedNetwork'
  /** A firewall group that is read or edited. */
  | 'firewallGroup'
  /** A device pool that is read. */
  | 'devicePool'
  | 'policy'
  | 'storage'
  | 'repository'
  | 'keyFile'
  | 'backup'
  | 'backupSchedule'
  | 'backupJob'
  /** When a schedule tests its backups. */
  | 'backupTest';
