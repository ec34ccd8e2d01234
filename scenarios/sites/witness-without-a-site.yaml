# Two rooms, and a witness that has joined without a site. It is away for longer than the repair delay, and returns. Then one room
# fails.
#
# Expected: the witness is a site of its own and has its votes back, so all VMs run.
name: "A witness without a site gets its votes back"
duration: 70s
cluster:
  options: { repairDelay: 20s }
  hosts:
    - { name: a1, site: east }
    - { name: a2, site: east }
    - { name: b1, site: west }
    - { name: b2, site: west }
    - { name: w, kind: witness }
vms:
  - { name: at-a1, on: a1, disks: [2MiB] }
  - { name: at-b1, on: b1, disks: [2MiB] }
steps:
  - { at: 5s, crash: w }
  - { at: 35s, boot: w }
  - { at: 50s, crash: a1 }
  - { at: 50s, crash: a2 }
expect:
  - { at: 69s, vm: "*", state: writing, on: [b1, b2] }
