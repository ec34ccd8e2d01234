# One room is off for longer than the repair delay, and returns. Later the other room is lost.
#
# Expected: the stopped VMs have a replica in each room again, and start.
name: "Stopped VMs spread over the rooms again"
duration: 100s
cluster:
  options: { repairDelay: 20s }
  hosts:
    - { name: a1, site: east }
    - { name: a2, site: east }
    - { name: b1, site: west }
    - { name: b2, site: west }
    - { name: w, site: third, kind: witness }
vms:
  - { name: cold, count: 2, powered: off, disks: [2MiB] }
steps:
  - { at: 5s, crash: a1 }
  - { at: 5s, crash: a2 }
  - { at: 50s, boot: a1 }
  - { at: 50s, boot: a2 }
  - { at: 85s, crash: b1 }
  - { at: 85s, crash: b2 }
  - { at: 92s, powerOn: cold-1, via: a1 }
  - { at: 92s, powerOn: cold-2, via: a1 }
expect:
  - { at: 99s, vm: "*", state: running, on: [a1, a2] }
