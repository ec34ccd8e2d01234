# Two hosts and a remote witness. One host dies, and a minute later the line to the witness fails.
#
# Expected: the VMs run on.
name: "One of two nodes survives the other, and then the witness"
duration: 105s
cluster:
  secondPath: on
  hosts:
    - { name: a }
    - { name: b }
    - { name: w, kind: witness }
vms:
  - { name: at-a, on: a, disks: [16MiB] }
  - { name: at-b, on: b, disks: [16MiB] }
steps:
  - { at: 10s, crash: a }
  - { at: 70s, isolate: w, network: both }
expect:
  - { at: 65s, vm: "*", state: running, on: [b] }
  - { at: 100s, vm: "*", state: running, on: [b] }
