# The line to the witness drops large frames, as a tunnel does. Then one of the two hosts dies. The witness's connections
# have small segments, so its votes still arrive, and the VMs run on the other host.
name: A witness behind a tunnel
duration: 35s
cluster:
  secondPath: on
  hosts:
    - { name: a }
    - { name: b }
    - { name: w, kind: witness }
vms:
  - { name: at-a, on: a, disks: [4MiB] }
  - { name: at-b, on: b, disks: [4MiB] }
steps:
  - { at: 2s, dropLargeFrames: w, network: both }
  - { at: 25s, crash: a }
expect:
  - { at: 35s, vm: "*", state: running, on: [b] }
