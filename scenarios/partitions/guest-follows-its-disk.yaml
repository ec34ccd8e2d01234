# The data drive of the guest's host fails, and then the link between the two hosts. The guest's host keeps the lock through
# the witness, but reaches no replica. It asks through the witness, and hands the VM over to the host that has the disk.
name: A guest follows its disk
duration: 45s
cluster:
  hosts:
    - { name: a, devices: [{ name: d1, class: fast, diskGiB: 400 }] }
    - { name: b, devices: [{ name: d1, class: fast, diskGiB: 400 }] }
    - { name: w, kind: witness }
vms:
  - { name: db, on: a, disks: [16MiB], policy: { deviceClass: fast } }
steps:
  - { at: 1s, failDisk: a, device: d1 }
  - { at: 8s, block: both, from: a, to: b }
  - { at: 8s, block: both, from: b, to: a }
expect:
  - { at: 8s, vm: db, state: writing, on: [a] }
  - { at: 45s, vm: db, state: writing, on: [b] }
  - { counter: restartAttempts, max: 1 }
