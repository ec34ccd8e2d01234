# h1 is away, and h3 has a partial replica with every write. The VM is stopped, one block rots on h2, and h1 returns.
# The last good copy of that block is not deleted, and the VM starts and writes.
name: rot beside a partial replica
duration: 250s
cluster:
  hosts: 3
vms:
  - { name: db, on: h2, disks: [16MiB], storageHosts: [h1, h2, h3] }
steps:
  - { at: 10s, crash: h1 }
  - { at: 100s, powerOff: db }
  - { at: 120s, corruptDisk: h2, blocks: 1 }
  - { at: 130s, boot: h1 }
  - { at: 200s, powerOn: db }
expect:
  - { at: 240s, vm: db, state: writing }
