# The master's host and the VMs' host lose power at the same moment (patent, sections 2 and 3), so no survivor has been
# master before.
#
# Expected: the new master learns from the directory which VMs must run. The election adds no delay, because it ends
# before the leases expire.
name: The master dies together with the host of the VMs
duration: 50s
cluster: { hosts: 5 }
vms: [{ name: web, count: 2, on: h2, storageHosts: [h2, h3, h4] }]
steps:
  - { at: 10s, crash: h1 }
  - { at: 10s, crash: h2 }
expect:
  - { at: 30s, masters: [[h3, h4, h5]] }
  - { at: 30s, vm: "web-*", state: writing, on: [h3, h4, h5] }
  - { at: 30s, protected: "web-*" }
  - { vm: "web-*", restartedWithin: 8s }
  - { counter: restartAttemptsFailed, max: 0 }
