# Protection state as metadata, against one file per VM (patent, section 2). The master dies together with the host of
# some VMs, and the new master must first learn which VMs are protected.
#
# Expected: Holdfast's metadata read is served from memory. With a file per VM, the new master must find, open, read and
# close each in turn, and finishes late.
name: A new master and sixty VMs
duration: 40s
cluster: { hosts: 4 }
vms:
  - { name: web, count: 4, on: h2, storageHosts: [h2, h3, h4] }
  - { name: other, count: 56, on: h3, storageHosts: [h2, h3, h4] }
steps:
  - { at: 10s, crash: h1 }
  - { at: 10s, crash: h2 }
expect:
  - { at: 30s, vm: "web-*", state: writing, on: [h3, h4] }
  - { at: 30s, protected: "*" }
  - { vm: "web-*", restartedWithin: 8s }
  - { counter: restartAttemptsFailed, max: 0 }
