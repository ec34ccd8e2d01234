# The link between two rooms fails, and with it the guests' network of the second room. The witness sees both rooms, and all
# VMs end in the preferred one, which users can reach.
name: The guests' network fails with the link between the rooms
duration: 30s
cluster:
  secondPath: on
  preferredSite: east
  hosts:
    - { name: a1, site: east }
    - { name: a2, site: east }
    - { name: b1, site: west }
    - { name: b2, site: west }
    - { name: w, site: third, kind: witness }
vms:
  - { name: at-a1, on: a1, disks: [16MiB], networks: [br0] }
  - { name: at-a2, on: a2, disks: [16MiB], networks: [br0] }
  - { name: at-b1, on: b1, disks: [16MiB], networks: [br0] }
  - { name: at-b2, on: b2, disks: [16MiB], networks: [br0] }
steps:
  - { at: 0s, slowLink: [east, west], by: 5ms }
  - { at: 0s, slowLink: [east, third], by: 100ms }
  - { at: 0s, slowLink: [west, third], by: 100ms }
  - { at: 10s, cutLink: [east, west] }
  - { at: 10s, cutUplink: b1 }
  - { at: 10s, cutUplink: b2 }
expect:
  - { at: 30s, vm: "*", state: writing, on: [a1, a2] }
  - { counter: restartAttempts, max: 2 }
