# The set-up starts the VMs at once, each through another host. The master's advice spreads them.
name: Three VMs with one label, equal and empty hosts
duration: 1s
cluster: { hosts: 3 }
vms:
  - { name: web, count: 3, antiAffinity: x, storageHosts: [h1, h2, h3] }
expect:
  - { at: 1s, vmsPerHost: "web-*", min: 1, max: 1 }
