# A fire cuts the link between two rooms, and ten seconds later the power of the second room. The first room is the preferred
# site, so the second has written nothing alone, and all VMs run in the first.
name: The link fails, and then a room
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
  - { name: at-a1, on: a1, disks: [16MiB] }
  - { name: at-a2, on: a2, disks: [16MiB] }
  - { name: at-b1, on: b1, disks: [16MiB] }
  - { name: at-b2, on: b2, disks: [16MiB] }
steps:
  - { at: 10s, cutLink: [east, west] }
  - { at: 20s, crash: b1 }
  - { at: 20s, crash: b2 }
expect:
  - { at: 30s, vm: "*", state: writing, on: [a1, a2] }
  - { counter: restartAttempts, max: 2 }
