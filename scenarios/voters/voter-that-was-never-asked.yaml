# A voter is needed before it has received any request. h2 is lost, and h4 replaces it, first for the replica and then
# as a voter of the disk. h4 is isolated at that moment, so the new voter set is committed without it. Then all hosts
# lose power, and h3 stays down.
#
# Expected: h1 and h4 are a majority. h4 creates its state of the disk's register on the first request, and the guest
# runs again.
name: A voter that became one while it was cut off, and is needed then
duration: 90s
cluster: { hosts: 4, options: { repairDelay: 16s } }
vms: [{ name: web, on: h1, disks: [16MiB], storageHosts: [h1, h2, h3] }]
steps:
  - { at: 10s, crash: h2 }
  - { at: 28500ms, isolate: h4, network: both }
  - { at: 31763ms, crash: h1 }
  - { at: 31763ms, crash: h3 }
  - { at: 31763ms, crash: h4 }
  - { at: 35s, heal: all }
  - { at: 35s, boot: h1 }
  - { at: 35s, boot: h4 }
expect:
  - { at: 60s, vm: web, state: writing, on: [h1, h4] }
  - { at: 60s, protected: web }
