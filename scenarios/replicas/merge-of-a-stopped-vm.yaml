# A VM is stopped while h1 is away. h2 reboots, and meanwhile h1 is up for 13 s. Nobody has written since the stop, so h2 still has every write.
# The VM starts when h2 is back, as it does without partial replicas.
name: merge of a stopped VM
duration: 240s
cluster:
  hosts: 3
vms:
  - { name: db, on: h2, disks: [16MiB], storageHosts: [h1, h2, h3] }
steps:
  - { at: 10s, crash: h1 }
  - { at: 60s, powerOff: db }
  - { at: 100s, crash: h2 }
  - { at: 105s, boot: h1 }
  - { at: 118s, crash: h1 }
  - { at: 130s, boot: h2 }
  - { at: 200s, powerOn: db }
expect:
  - { at: 230s, vm: db, state: writing }
