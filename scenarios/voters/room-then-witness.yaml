# Two rooms of three hosts, and a witness. One room fails, and a minute later the witness.
#
# Expected: the votes have moved to the room that is left, and its VMs run on.
name: "A room survives the other room, and then the witness"
duration: 105s
cluster:
  secondPath: on
  hosts:
    - { name: a1, site: east }
    - { name: a2, site: east }
    - { name: a3, site: east }
    - { name: b1, site: west }
    - { name: b2, site: west }
    - { name: b3, site: west }
    - { name: w, site: third, kind: witness }
vms:
  - { name: at-a1, on: a1, disks: [16MiB] }
  - { name: at-b1, on: b1, disks: [16MiB] }
steps:
  - { at: 10s, crash: a1 }
  - { at: 10s, crash: a2 }
  - { at: 10s, crash: a3 }
  - { at: 70s, crash: w }
expect:
  - { at: 65s, vm: "*", state: running, on: [b1, b2, b3] }
  - { at: 100s, vm: "*", state: running, on: [b1, b2, b3] }
