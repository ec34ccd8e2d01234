# A running VM is backed up and cloned, with a disk on Ceph and a snapshot. Each copy must be one instant of its guest,
# which keeps writing. A change of its memory waits for the next boot, so it resumes and migrates as it is.
name: Backups, clones, a disk move and a suspend of one running VM
duration: 18s
cluster: { hosts: 3, backend: ceph }
vms:
  - { name: db, on: h1, memory: 96MiB, disks: [1MiB, 1MiB] }
steps:
  - { at: 0.5s, moveDisk: db, disk: disk1, to: object }
  - { at: 3s, backup: db }
  - { at: 6s, createSnapshot: db, snapshot: old }
  - { at: 8s, backup: db }
  - { at: 8.2s, clone: db, as: copy }
  - { at: 9s, setVm: db, memory: 128MiB }
  - { at: 13s, migrate: db, to: h2 }
  - { at: 15s, suspend: db }
  - { at: 16.5s, powerOn: db }
expect:
  - { at: 14.9s, vm: db, state: writing, on: [h2] }
  - { at: 18s, vm: db, state: writing }
