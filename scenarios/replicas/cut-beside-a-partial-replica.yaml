# h1 is away, h3 has a partial replica, and the VM is stopped. The data file on h2 is cut, and h1 returns.
# h1 and h3 together have every write, so they give h2 its lost blocks, and the VM starts and writes.
name: cut beside a partial replica
duration: 240s
cluster:
  hosts: 3
vms:
  - { name: db, on: h2, disks: [16MiB], storageHosts: [h1, h2, h3] }
steps:
  - { at: 10s, crash: h1 }
  - { at: 100s, powerOff: db }
  - { at: 120s, damageReplica: h2, file: data, how: cut }
  - { at: 130s, boot: h1 }
  - { at: 200s, powerOn: db }
expect:
  - { at: 230s, vm: db, state: writing }
