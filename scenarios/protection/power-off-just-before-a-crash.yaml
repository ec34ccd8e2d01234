# The master's host loses the storage network, its guest is powered off, and the host dies before it can record that. The
# other hosts have seen the power-off in its list of VMs, so the next master records it and starts nothing.
name: A power-off just before a crash
duration: 30s
cluster: { hosts: 3, master: h2 }
vms:
  - { name: db, on: h2, disks: [16MiB] }
steps:
  - { at: 2s, isolate: h2, network: storage }
  - { at: 2s, powerOff: db, via: h2 }
  - { at: 6s, crash: h2 }
expect:
  - { from: 6s, to: 30s, vm: db, never: running }
  - { at: 30s, vm: db, state: off }
