# The storage network is split and the HA network is whole. h2 cannot reach the VM's objects, so it forwards its user's
# requests to a host that can.
name: A user starts and stops a VM through a host that cannot reach its objects
duration: 30s
cluster: { hosts: 6 }
vms: [{ name: web, storageHosts: [h4, h5, h6], powered: "off" }]
steps:
  - { at: 2s, partition: storage, groups: [[h1, h2, h3], [h4, h5, h6]] }
  - { at: 10s, powerOn: web, via: h2 }
  - { at: 20s, powerOff: web, via: h2 }
expect:
  - { at: 18s, vm: web, state: writing, on: [h4, h5, h6] }
  - { at: 18s, protected: web }
  - { at: 29s, vm: web, state: "off" }
