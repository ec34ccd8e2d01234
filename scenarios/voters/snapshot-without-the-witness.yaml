# The witness of two nodes is down while a snapshot is taken. Then b dies, and the witness returns. a has every write.
#
# Expected: the VM runs on a, as it does without the snapshot.
name: "A snapshot's layer has the absent witness as its third voter"
duration: 105s
cluster:
  hosts: [a, b, { name: w, kind: witness }]
vms:
  - { name: db, on: b, disks: [16MiB] }
steps:
  - { at: 10s, crash: w }
  - { at: 30s, createSnapshot: db, snapshot: s1 }
  - { at: 50s, crash: b }
  - { at: 60s, boot: w }
expect:
  - { at: 100s, vm: db, state: writing, on: [a] }
