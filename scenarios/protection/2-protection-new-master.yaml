# A new master learns which VMs are protected (patent, section 2). The master's host dies, and later the VMs' host.
#
# Expected: on its election the new master learns all protected VMs from one metadata read, served from the in-memory
# directory. When h3 dies, it restarts VMs that had been reported only to the old master.
name: A new master knows what the old one protected
duration: 60s
cluster: { hosts: 4 }
vms: [{ name: web, count: 2, on: h3, storageHosts: [h2, h3, h4] }]
steps:
  - { at: 10s, crash: h1 }
  - { at: 20s, crash: h3 }
expect:
  - { at: 9s, masters: [[h1, h2, h3, h4]] }
  - { at: 19s, masters: [[h2, h3, h4]] }
  - { at: 19s, protected: "web-*" }
  - { at: 19s, vm: "web-*", state: writing, on: [h3] }
  - { at: 40s, vm: "web-*", state: writing, on: [h2, h4] }
  - { at: 40s, protected: "web-*" }
  - { vm: "web-*", restartedWithin: 8s }
  - { counter: elections, min: 1, max: 1 }
  - { counter: metadataGets, min: 1 }
  - { counter: restartAttemptsFailed, max: 0 }
