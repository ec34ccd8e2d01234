# Two rooms of two hosts. The witness stands in the west room. The east room fails.
#
# Expected: the west room has the majority of every object's votes, and its VMs run on.
name: "The room with the witness prevails"
duration: 20s
cluster:
  hosts:
    - { name: a1, site: east }
    - { name: a2, site: east }
    - { name: b1, site: west }
    - { name: b2, site: west }
    - { name: w, site: west, kind: witness }
vms:
  - { name: at-b1, count: 3, on: b1, disks: [2MiB] }
  - { name: at-b2, count: 3, on: b2, disks: [2MiB] }
steps:
  - { at: 5s, crash: a1 }
  - { at: 5s, crash: a2 }
expect:
  - { at: 19s, vm: "*", state: writing, on: [b1, b2] }
