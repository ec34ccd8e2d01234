# Two rooms of three hosts, a witness, and two replicas in each room. One room fails, and a minute later one host of the other.
#
# Expected: all VMs run on the two hosts that are left.
name: "A room survives the other room, and then one of its own hosts"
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
  - { name: at-a1, on: a1, disks: [16MiB], policy: { failuresToTolerate: 2, replicas: 4 } }
  - { name: at-b1, on: b1, disks: [16MiB], policy: { failuresToTolerate: 2, replicas: 4 } }
  - { name: at-b2, on: b2, disks: [16MiB], policy: { failuresToTolerate: 2, replicas: 4 } }
steps:
  - { at: 10s, crash: a1 }
  - { at: 10s, crash: a2 }
  - { at: 10s, crash: a3 }
  - { at: 70s, crash: b1 }
expect:
  - { at: 65s, vm: "*", state: running, on: [b1, b2, b3] }
  - { at: 100s, vm: "*", state: running, on: [b2, b3] }
