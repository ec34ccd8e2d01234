# Repair does not choose a dead disk as a voter. The disk of h5 fails while it is idle, so nobody notices. Then h3 is
# lost permanently.
#
# Expected: h3's vote goes to a host that can vote, so the VMs survive the loss of h2 as well.
name: A vote does not go to a dead disk
duration: 200s
cluster: { hosts: 5, options: { repairDelay: 20s } }
vms:
  - { name: web, on: h1, disks: [4MiB], storageHosts: [h1, h2, h3] }
  - { name: other, on: h4, disks: [4MiB], storageHosts: [h4, h1, h2] }
steps:
  - { at: 10s, failDisk: h5 }
  - { at: 20s, crash: h3 }
  - { at: 120s, crash: h2 }
expect:
  - { at: 190s, vm: "*", state: writing }
  - { from: 120s, to: 200s, vm: "*", never: paused }
